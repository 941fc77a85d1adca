package config

import (
	"cmp"
	"fmt"
	"strings"

	"concord/agent/node/local"
)

// oneType leaves a check with the type that Consul would run, if it has several. The API refuses such a check, but a
// file must not keep the agent from starting.
func (b *builder) oneType(file string, c *local.CheckDefinition) {
	docker := c.DockerContainerID != ""
	var found []string
	for _, t := range []struct {
		key  string
		set  bool
		drop func()
	}{
		{"http", c.HTTP != "", func() { c.HTTP = "" }},
		{"tcp", c.TCP != "", func() { c.TCP = "" }},
		{"udp", c.UDP != "", func() { c.UDP = "" }},
		{"grpc", c.GRPC != "", func() { c.GRPC = "" }},
		{"args", len(c.Args) > 0 && docker, func() { c.Args, c.DockerContainerID = nil, "" }},
		{"os_service", c.OSService != "", func() { c.OSService = "" }},
		{"args", len(c.Args) > 0 && !docker, func() { c.Args = nil }},
		{"h2ping", c.H2PING != "", func() { c.H2PING = "" }},
	} {
		if !t.set {
			continue
		}
		if found = append(found, t.key); len(found) > 1 {
			t.drop()
		}
	}
	if len(found) > 1 {
		b.warnings = append(b.warnings, fmt.Sprintf("check %q has %s, and runs only %s: define a separate check for each "+
			"(%s)", cmp.Or(c.Name, c.ID, found[0]), strings.Join(found, " and "), found[0], file))
	}
}

// oneTypeEach does that for the checks of a service and of its sidecar.
func (b *builder) oneTypeEach(file string, def *local.ServiceDefinition) {
	for ; def != nil; def = def.Sidecar {
		for i := range def.Checks {
			b.oneType(file, &def.Checks[i])
		}
	}
}
