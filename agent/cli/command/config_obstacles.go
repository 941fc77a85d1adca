package command

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"concord/catalog/entry"
)

// wrongProtocol finds the service in the refusals of a protocol. They have Consul's words, which name no entry.
var wrongProtocol = regexp.MustCompile(`discovery chain "([^"]+)" uses a protocol|service "([^"]+)" has protocol`)

// obstacles names the entries because of which the servers refused another protocol; empty: it knows of none.
func (c *call) obstacles(written entry.Entry, refusal error) string {
	found := wrongProtocol.FindStringSubmatch(refusal.Error())
	if kind := written.ID().Kind; found == nil || kind != "service-defaults" && kind != "proxy-defaults" {
		return ""
	}
	var names []string
	for _, kind := range []string{"service-router", "service-splitter"} {
		if found[1] != "" && c.api.Get("/v1/config/"+kind+"/"+found[1], nil, new(any)) == nil {
			names = append(names, kind+"/"+found[1])
		}
	}
	serves := func(l entry.IngressListener) bool {
		return slices.ContainsFunc(l.Services, func(s entry.IngressService) bool { return s.Name == found[2] })
	}
	var gateways []*entry.IngressGateway
	if found[2] != "" && c.api.Get("/v1/config/ingress-gateway", nil, &gateways) == nil {
		for _, g := range gateways {
			if slices.ContainsFunc(g.Listeners, serves) {
				names = append(names, "ingress-gateway/"+g.Name)
			}
		}
	}
	if len(names) == 0 {
		return ""
	}
	return fmt.Sprintf("\nThese entries depend on the current protocol, so change or delete them first: %s",
		strings.Join(names, ", "))
}
