package config

import (
	"cmp"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/internal/test/golden"
)

// Each key is declared once, and no two share a flag or a name in /v1/agent/self.
func TestKeysAreDeclaredOnce(t *testing.T) {
	t.Parallel()
	seen := map[string]bool{}
	once := func(what, name string) {
		require.False(t, name != "" && seen[what+name], "%s %s is declared twice", what, name)
		seen[what+name] = true
	}
	b := newBuilder(false)
	for _, topic := range topics {
		for _, k := range topic.keys(b) {
			once("key", k.name)
			once("flag", k.flag)
			once("shown", k.shown)
			require.NotNil(t, k.to, k.name)
			require.False(t, k.help == "" && (k.standing == served && k.successor == "" || k.flag != ""), "%s needs help",
				k.name)
			require.False(t, k.why == "" && (k.standing == refused || k.standing == pointless || k.standing == deprecated),
				"%s needs a reason", k.name)
		}
	}
}

// docs/configuration.md is made from the declarations.
func TestDocumentation(t *testing.T) {
	t.Parallel()
	golden.File(t, "../../docs/configuration.md", documentation())
}

// introduction has apostrophes in place of backticks.
const introduction = `# Configuration

Generated from the declarations in 'agent/config' by 'go test ./agent/config -run Documentation -update'.

An agent reads its flags, and the JSON or HCL files that '-config-file' and '-config-dir' name. Later files take precedence
over earlier ones, and flags over files. Lists are concatenated. 'concord validate' checks files without starting an agent.
Keys have the same names and meanings as in Consul. A dot separates a section from its key: 'ports.http' is
'ports { http = 8500 }'. Services and checks have [their own reference](definitions.md).

A value of another type is accepted if its meaning is clear. One value for a list is added to that list. A number for a string
keeps its spelling, so 'mode = 0660' is '"0660"'; only the name of a datacenter takes its value. An empty string
overrides a string or an address. For any other key it changes nothing, and causes a warning.

A reload (SIGHUP, or 'concord reload') applies the keys marked ↻. All others need a restart: 'concord reload' and the log
name those that have changed, and '/v1/agent/self' keeps reporting the values in force.

The default is that of a client agent. If servers or '-dev' have another, it follows in parentheses. An empty default means
false, 0 or not set. "Reported as" is the name under which '/v1/agent/self' reports the key. Keys without one are never
reported.
`

// declared returns a topic's keys with their defaults. Defaults depend on earlier topics, so call it in their order.
func declared(b *builder, t topic, server bool) []key {
	all := t.keys(b)
	for _, k := range all {
		k.setDefault()
	}
	b.out.Agent.Node.Server = server
	return all
}

// defaultsCell describes the default of a key on client agents, and those of servers and -dev where they differ.
func defaultsCell(client, server, dev key) string {
	text := func(k key) string { return cmp.Or(k.defaults(), fmt.Sprint(k.plain())) }
	cell := client.defaults()
	if client.name == "server" {
		server = client // it is what makes an agent a server
	}
	if text(server) != text(client) {
		cell = fmt.Sprintf("%s (servers: %s)", text(client), text(server))
	}
	if text(dev) != text(server) {
		cell += fmt.Sprintf(" (-dev: %s)", text(dev))
	}
	return strings.TrimSpace(cell)
}

func description(k key) string {
	if k.zero == literal {
		return k.help
	}
	return k.help + " " + when(kind(k) == "string", "Empty", "Zero") + " means the default" +
		when(k.zero == unsupported, ", with a warning.", ".")
}

func documentation() string {
	var out strings.Builder
	out.WriteString(strings.ReplaceAll(introduction, "'", "`"))
	client, server, dev := newBuilder(false), newBuilder(false), newBuilder(true)
	for _, topic := range topics[:len(topics)-1] {
		if topic.title != "" {
			fmt.Fprintf(&out, "\n## %s\n\n| key | type | default | flag | description | reported as |\n"+
				"|---|---|---|---|---|---|\n", topic.title)
		}
		onServers, inDev := declared(server, topic, true), declared(dev, topic, true)
		for i, k := range declared(client, topic, false) {
			if k.successor == "" {
				fmt.Fprintf(&out, "| `%s`%s | %s | %s | %s | %s | %s |\n", k.name, when(k.reloads, " ↻", ""), kind(k),
					defaultsCell(k, onServers[i], inDev[i]), code("-", k.flag), description(k), code("", k.shown))
			}
		}
	}
	out.WriteString("\n## Unsupported keys of Consul\n")
	for _, group := range []struct {
		standing
		text string
	}{
		{refused, "An agent refuses to start if these are set, because it would be less restricted than its " +
			"configuration says"},
		{enterprise, "These belong to Consul Enterprise. They cause a warning and have no effect, as in Consul's Community Edition"},
	} {
		fmt.Fprintf(&out, "\n%s: %s.\n", group.text, strings.Join(having(func(k key) bool { return k.standing == group.standing }), ", "))
	}
	out.WriteString("\nThese are not implemented. They cause a warning and have no effect:\n\n")
	for _, name := range having(func(k key) bool { return k.standing == unserved }) {
		fmt.Fprintf(&out, "- %s\n", name)
	}
	out.WriteString("\nThese are accepted and have no effect:\n\n| key | why |\n|---|---|\n")
	reasons := map[string]bool{}
	for _, name := range names {
		why := keys[name].why
		if keys[name].standing != pointless || reasons[why] {
			continue
		}
		reasons[why] = true
		same := having(func(k key) bool { return k.standing == pointless && k.why == why })
		fmt.Fprintf(&out, "| %s | %s |\n", strings.Join(same, ", "), why)
	}
	out.WriteString("\nThese are deprecated. Their values are applied to the new keys:\n\n| old | new " +
		"|\n|---|---|\n")
	for _, name := range names {
		if k := keys[name]; k.successor != "" {
			fmt.Fprintf(&out, "| `%s` | `%s` |\n", name, k.successor)
		}
	}
	return out.String()
}

// having are the names of the keys for which f is true.
func having(f func(key) bool) (found []string) {
	for _, name := range names {
		if k := keys[name]; k.to != nil && k.successor == "" && f(k) {
			found = append(found, "`"+name+"`")
		}
	}
	return found
}

func code(before, name string) string {
	if name == "" {
		return ""
	}
	return "`" + before + name + "`"
}

func kind(k key) string {
	if _, text := k.written().(*string); !text {
		return map[string]string{"*bool": "boolean", "*int": "number", "*uint": "number", "*float64": "number",
			"*[]string": "list", "*map[string]string": "map",
			"*[]map[string]interface {}": "list of objects", "*[]endpoint.Header": "list of objects"}[fmt.Sprintf("%T",
			k.written())]
	}
	switch fmt.Sprintf("%T", k.to) {
	case "*time.Duration":
		return "duration"
	case "*netip.Addr", "*[]netip.Addr":
		return "address"
	}
	return "string"
}
