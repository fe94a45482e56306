package options

import (
	"context"
	"fmt"
	"slices"
	"strings"
)

// completionScript implements -completion.
func (s *Set) completionScript(_ context.Context, request *InfoError) (string, error) {
	offered := slices.Collect(s.each())
	switch request.Value {
	case "zsh":
		return zshCompletion(s.program.Name, offered), nil
	case "fish":
		return fishCompletion(s.program.Name, offered), nil
	default:
		return bashCompletion(s.program.Name, offered), nil
	}
}

// argumentKind says what a shell should offer after an option.
type argumentKind int

const (
	noArgument argumentKind = iota
	choiceArgument
	fileArgument
	textArgument
)

func (o *Option) argumentKind() argumentKind {
	word, _ := o.describe()
	switch {
	case len(o.allowed) > 0:
		return choiceArgument
	case o.bool:
		return noArgument
	case word == "file":
		return fileArgument
	}
	return textArgument
}

// summary returns the first clause of the help text.
func (o *Option) summary() string {
	_, help := o.describe()
	for _, end := range []string{"; ", ". "} {
		help, _, _ = strings.Cut(help, end)
	}
	return help
}

// bashTemplate works with bash 3.2, which macOS ships. Bash splits -name=value into three words.
const bashTemplate = `# bash completion for %[1]s:
#   source <(%[1]s -completion bash)
%[2]s() {
	local cur=${COMP_WORDS[COMP_CWORD]} option=${COMP_WORDS[COMP_CWORD-1]} IFS=$'\n'
	if [[ $cur == = ]]; then
		cur=
	elif [[ $option == = ]]; then
		option=${COMP_WORDS[COMP_CWORD-2]}
	fi
	COMPREPLY=()
	case ${option/#--/-} in
%[3]s	*)
		local dash=
		[[ $cur == --* ]] && dash=-
		COMPREPLY=($(compgen -P "$dash" -W $'%[4]s' -- "${cur/#--/-}"))
		;;
	esac
}
complete -F %[2]s %[1]s
`

func bashCompletion(program string, options []*Option) string {
	var cases strings.Builder
	var flags []string
	for _, o := range options {
		flags = append(flags, "-"+o.name)
		var action string
		switch o.argumentKind() {
		case noArgument:
			continue
		case choiceArgument:
			action = `COMPREPLY=($(compgen -W $'` + strings.Join(o.allowed, `\n`) + `' -- "$cur"))`
		case fileArgument:
			action = `compopt -o filenames 2>/dev/null; COMPREPLY=($(compgen -f -- "$cur"))`
		case textArgument:
			action = ":"
		}
		fmt.Fprintf(&cases, "\t-%s) %s ;;\n", o.name, action)
	}
	function := "_" + strings.ReplaceAll(program, "-", "_")
	return fmt.Sprintf(bashTemplate, program, function, cases.String(), strings.Join(flags, `\n`))
}

// zshTemplate works both with eval and as an autoloaded file named _PROGRAM.
const zshTemplate = `#compdef %[1]s

_%[1]s() {
	_arguments%[2]s
}

if [[ $funcstack[1] == _%[1]s ]]; then
	_%[1]s "$@"
else
	compdef _%[1]s %[1]s
fi
`

// zshEscaper escapes text inside a single-quoted _arguments specification.
var zshEscaper = strings.NewReplacer(`'`, `'\''`, `\`, `\\`, `[`, `\[`, `]`, `\]`, `:`, `\:`)

func zshCompletion(program string, options []*Option) string {
	var specs strings.Builder
	for _, o := range options {
		word, _ := o.describe()
		name, argument := o.name+"=", ""
		switch o.argumentKind() {
		case noArgument:
			name = o.name
		case choiceArgument:
			argument = ":value:(" + strings.Join(o.allowed, " ") + ")"
		case fileArgument:
			argument = ":file:_files"
		case textArgument:
			argument = ":" + zshEscaper.Replace(word) + ": "
		}
		fmt.Fprintf(&specs, " \\\n\t\t'-%s[%s]%s'", name, zshEscaper.Replace(o.summary()), argument)
	}
	return fmt.Sprintf(zshTemplate, program, specs.String())
}

// fishEscaper escapes text inside single quotes.
var fishEscaper = strings.NewReplacer(`\`, `\\`, `'`, `\'`)

func fishCompletion(program string, options []*Option) string {
	var script strings.Builder
	fmt.Fprintf(&script, "# fish completion for %[1]s:\n#   %[1]s -completion fish | source\ncomplete -c %[1]s -f\n", program)
	for _, o := range options {
		var argument string
		switch o.argumentKind() {
		case choiceArgument:
			argument = " -x -a '" + fishEscaper.Replace(strings.Join(o.allowed, " ")) + "'"
		case fileArgument:
			argument = " -r -F"
		case textArgument:
			argument = " -x"
		}
		fmt.Fprintf(&script, "complete -c %s -o %s%s -d '%s'\n", program, o.name, argument, fishEscaper.Replace(o.summary()))
	}
	return script.String()
}
