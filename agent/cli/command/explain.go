package command

import (
	"flag"
	"fmt"
	"net/url"
	"strings"

	dnsapi "concord/agent/api/dns"
)

var explainVerbs = []verb{{name: "explain", usage: "[options] NAME", synopsis: "Explains why DNS includes or omits each instance",
	about: "NAME is a service, or a name such as v2.web.service.consul. The command shows each instance that your token " +
		"may read, and why the DNS of the agent includes or omits it: a check, maintenance, a tag, its name, its address, " +
		"or the DNS token. It exits with 2 if DNS includes none of them.",
	example: "explain web", setup: explainName}}

func explainName(fs *flag.FlagSet) func(*call) error {
	kind := fs.String("type", "A", "Type of the query: A, AAAA or SRV.")
	format := formatFlag(fs)
	return func(c *call) error {
		switch {
		case len(c.args) == 0:
			return missing("Missing NAME argument")
		case len(c.args) > 1:
			return badUsage("Too many arguments (expected 1, got %d). Put options before the name", len(c.args))
		case badFormat(*format):
			return badUsage(errFormat)
		}
		var out dnsapi.Explanation
		err := c.api.Get("/v1/agent/dns/explain/"+c.args[0], url.Values{"type": {*kind}}, &out)
		if err != nil {
			return fmt.Errorf("Error explaining the name: %w", err)
		}
		included := 0
		for _, v := range out.Instances {
			if v.Included {
				included++
			}
		}
		if *format == "json" {
			err = c.printJSON(out, "  ")
		} else {
			c.showExplanation(&out, included)
		}
		if err == nil && included == 0 {
			return exit(2)
		}
		return err
	}
}

func (c *call) showExplanation(e *dnsapi.Explanation, included int) {
	c.ui.Output(line(fmt.Sprintf("%s %s: DNS includes %d of %s.", e.Name, e.Type, included,
		counted(uint64(len(e.Instances)), "instance"))))
	for _, v := range e.Instances {
		if v.Included {
			c.ui.Output(line(fmt.Sprintf("included  %s on %s: %s", v.ID, v.Node, strings.Join(v.Records, ", "))))
		} else {
			c.ui.Output(line(fmt.Sprintf("omitted   %s on %s", v.ID, v.Node)))
		}
		for _, cause := range v.Causes {
			c.ui.Output(line(fmt.Sprintf("          %s: %s", cause.Kind, cause.Text)))
		}
	}
	for _, note := range e.Notes {
		c.ui.Output(line(note))
	}
}
