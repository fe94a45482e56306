package lint

import (
	"regexp"
	"strings"

	"helm.sh/helm/v3/pkg/chart/loader"
	"helm.sh/helm/v3/pkg/chartutil"
	"helm.sh/helm/v3/pkg/engine"
)

var documentSeparator = regexp.MustCompile(`(?m)^---$`)

// Render returns the objects that Helm installs for a values file, after validating it against the chart's schema.
func Render(dir, release string, valuesFile []byte) (objects []string, err error) {
	chart, err := loader.Load(dir)
	if err != nil {
		return nil, err
	}
	if err := chart.Validate(); err != nil {
		return nil, err
	}
	values, err := chartutil.ReadValues(valuesFile)
	if err != nil {
		return nil, err
	}
	all, err := chartutil.ToRenderValues(chart, values, chartutil.ReleaseOptions{Name: release, Namespace: "shop", IsInstall: true}, nil)
	if err != nil {
		return nil, err
	}
	files, err := engine.Engine{Strict: true}.Render(chart, all)
	if err != nil {
		return nil, err
	}
	for name, text := range files {
		if strings.HasSuffix(name, ".yaml") && strings.TrimSpace(text) != "" {
			objects = append(objects, documentSeparator.Split(text, -1)...)
		}
	}
	return objects, nil
}
