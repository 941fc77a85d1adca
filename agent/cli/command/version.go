package command

import (
	"flag"
	"fmt"

	"concord/internal/version"
)

var versionVerbs = []verb{{name: "version", lenient: true, offline: true, usage: "[options]",
	synopsis: "Prints the version", about: "Prints the version, and the commit that it was built from.",
	example: "version -format=json", setup: printVersion}}

// The protocol versions of the Consul servers that this release is compatible with.
const protocol, minProtocol, maxProtocol = 2, 2, 3

func printVersion(fs *flag.FlagSet) func(*call) error {
	idle(fs)
	format := fs.String("format", "pretty", "Output format: pretty or json.")
	return func(c *call) error {
		switch *format {
		case "pretty":
			c.ui.Output(Version() + "\n")
			return nil
		case "json":
			return c.printJSON(struct {
				Version, Revision, Prerelease, BuildDate string
				RPC                                      struct{ Default, Min, Max int }
			}{Version: version.Version, Revision: version.Revision(), BuildDate: version.BuildDate(),
				RPC: struct{ Default, Min, Max int }{protocol, minProtocol, maxProtocol}}, "    ")
		}
		return badUsage("Unknown format: %s", *format)
	}
}

// Version describes the running release for people. Scripts cut the number out of "Consul v1.2.3", so the text begins
// like that if the program is called consul.
func Version() string {
	name, revision := "Concord", ""
	if version.Program() == "consul" {
		name = "Consul"
	}
	if r := version.Revision(); r != "" {
		revision = "\nRevision " + r
	}
	return fmt.Sprintf("%s v%s%s\nBuild Date %s\nProtocol %d spoken by default, understands %d to %d (agent will automatically use protocol >%d when speaking to compatible agents)",
		name, version.Version, revision, version.BuildDate(), protocol, minProtocol, maxProtocol, protocol)
}
