#!/usr/bin/env bash
# Copies the licenses and notices of everything that the programs link for GOOS and GOARCH into the directory $1.
set -euo pipefail
mkdir -p "$1"
out=$(cd "$1" && pwd)
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
: "${GO:=go}"
shopt -s nullglob nocaseglob

# copy FROM TO copies the legal files of one directory.
copy() {
	local file
	for file in "$1"/{licen[cs]e,copying,notice,patents}*; do
		[[ -f $file && $file != *.go ]] || continue
		mkdir -p "$out/$2"
		cat "$file" >"$out/$2/${file##*/}"
	done
}

copy "$("$GO" env GOROOT)" go
CGO_ENABLED=0 "$GO" list -deps -f '{{with .Module}}{{if not .Main}}{{.Path}}|{{.Dir}}|{{$.Dir}}{{end}}{{end}}' \
	./cmd/outbox-relay ./cmd/outbox-pruner | while IFS='|' read -r module root dir; do
	[ "$module" = "${previous:-}" ] || copy "$root" "$module"
	previous=$module
	[ -d "$out/$module" ] || { echo "$module has no license file" >&2; exit 1; }
	# Code that a module has copied from elsewhere keeps its license in its own directory.
	while [ "$dir" != "$root" ]; do
		copy "$dir" "$module${dir#"$root"}"
		dir=${dir%/*}
	done
done
