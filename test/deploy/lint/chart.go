package lint

import (
	"context"
	"regexp"
	"strings"

	"helm.sh/helm/v4/pkg/chart/common"
	"helm.sh/helm/v4/pkg/chart/common/util"
	"helm.sh/helm/v4/pkg/chart/v2/loader"
	"helm.sh/helm/v4/pkg/engine"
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
	values, err := common.ReadValues(valuesFile)
	if err != nil {
		return nil, err
	}
	all, err := util.ToRenderValues(chart, values, common.ReleaseOptions{Name: release, Namespace: "shop", IsInstall: true}, nil)
	if err != nil {
		return nil, err
	}
	files, err := engine.Engine{Strict: true}.RenderWithContext(context.Background(), chart, all)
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
