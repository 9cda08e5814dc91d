package main

import (
	"regexp"
	"runtime"
	"runtime/debug"
	"strings"

	"holt/cmd/holt/internal/cli"
)

type versionCmd struct{ cli.JSONFlags }

// Run prints the number of the release, with the commit that the program was built from if that is known.
func (cmd *versionCmd) Run(con *cli.Console) error {
	result := map[string]string{"version": buildVersion(), "go": runtime.Version(), "os": runtime.GOOS, "arch": runtime.GOARCH}
	return con.Report(result, "holt %s %s %s/%s\n", buildVersion(), runtime.Version(), runtime.GOOS, runtime.GOARCH)
}

// release is the number of this release. Its source is package.json, which a test compares with it.
const release = "0.24.0"

// version overrides the result of versionOf. The builds of the packages and of the container image set it through the linker.
var version string

func buildVersion() string {
	if version != "" {
		return version
	}
	info, ok := debug.ReadBuildInfo()
	if !ok {
		info = new(debug.BuildInfo)
	}
	return versionOf(info)
}

// versionOf returns a version such as v1.2.3+g0adc4c8e51f2. The number is that of the module's tag or else release, and the
// commit is omitted if it is unknown.
func versionOf(info *debug.BuildInfo) string {
	number := "v" + release
	var commit, dirty string
	module, _, _ := strings.Cut(info.Main.Version, "+")
	if pseudo := regexp.MustCompile(`\d{14}-([0-9a-f]{12})$`).FindStringSubmatch(module); pseudo != nil {
		commit = pseudo[1] // Go makes up such a version for a commit without a tag.
	} else if strings.HasPrefix(module, "v") {
		number = module
	}
	for _, s := range info.Settings {
		switch {
		case s.Key == "vcs.revision" && s.Value != "":
			commit = s.Value[:min(12, len(s.Value))]
		case s.Key == "vcs.modified" && s.Value == "true":
			dirty = ".dirty"
		}
	}
	if commit == "" {
		return number
	}
	return number + "+g" + commit + dirty
}
