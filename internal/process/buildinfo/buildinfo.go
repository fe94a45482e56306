// Package buildinfo says which build of a program is running.
package buildinfo

import (
	"cmp"
	"runtime"
	"runtime/debug"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
)

// Version is what the linker stamped into package main, or else what Go knows: the module's version, which names the
// revision of a working tree.
func Version(stamped string) string {
	info, ok := debug.ReadBuildInfo()
	if stamped != "" || !ok {
		return cmp.Or(stamped, "devel")
	}
	return fromModule(info.Main.Version)
}

// fromModule spells a module's version as the archives, the packages and the chart do, without the tag's v.
func fromModule(version string) string {
	return cmp.Or(strings.TrimPrefix(strings.Trim(version, "()"), "v"), "devel") // Go's own word for none is (devel)
}

// revision returns the abbreviated commit, with "+" if the working tree was modified.
func revision() string {
	commit, modified := "unknown", ""
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return commit
	}
	for _, setting := range info.Settings {
		switch {
		case setting.Key == "vcs.revision":
			commit = setting.Value[:min(12, len(setting.Value))]
		case setting.Key == "vcs.modified" && setting.Value == "true":
			modified = "+"
		}
	}
	return commit + modified
}

// Registry returns a registry with what every program tells: Go's and the process's metrics, and NAMESPACE_build_info,
// always 1, with the version as label.
func Registry(namespace, version string) *prometheus.Registry {
	reg := prometheus.NewRegistry()
	reg.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}), gauge(namespace, version, revision()))
	return reg
}

// LibraryGauge returns NAMESPACE_build_info for a library. The binary's revision is the application's, so it is left out.
func LibraryGauge(namespace, version string) prometheus.Collector {
	return gauge(namespace, version, "unknown")
}

func gauge(namespace, version, revision string) prometheus.Collector {
	return prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Namespace:   namespace,
		Name:        "build_info",
		Help:        "Always 1; the labels identify the build.",
		ConstLabels: prometheus.Labels{"version": version, "revision": revision, "goversion": runtime.Version()},
	}, func() float64 { return 1 })
}

// LibraryVersion returns the version of a module that the running program depends on.
func LibraryVersion(module string) string {
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, dependency := range info.Deps {
			if dependency.Path == module && dependency.Replace == nil {
				return fromModule(dependency.Version)
			}
		}
	}
	return "devel"
}
