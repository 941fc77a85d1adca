// Package differential compares Concord with a real Consul. It starts the production-like fixture with each, runs
// random sequences of operations on both, and shrinks a sequence that shows a difference. See ../README.md.
package differential

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// The verbs of an operation, beside the methods of HTTP.
const (
	lookup  = "DNS"
	command = "CLI"
	restart = "RESTART" // stops an agent and starts it again
	stop    = "STOP"    // stops the primary's server
	resume  = "RESUME"  // starts it again
	save    = "SAVE"    // saves a snapshot of a datacenter
	restore = "RESTORE" // restores it

	configure = "CONFIGURE" // replaces a configuration file of an agent
)

// An operation is one step of a sequence. Its texts may name variables, as ${session1}, which each side fills in.
type operation struct {
	verb   string
	target string   // the path after /v1/, a DNS name and type, or a command
	params []string // of the query, or flags of the command; shrinking tries without each
	args   []string // of the command
	body   string
	at     string // the agent's name
	token  string // the variable that holds the token; empty: none
	// keep names the variable that gets a field of the response.
	keep, field string
}

// String is the line that the rules match, such as `PUT /v1/kv/a?cas=0 v at dc2-client as app_dc2`.
func (o operation) String() string {
	text := o.verb + " " + o.request()
	if o.body != "" {
		text += " " + o.body
	}
	if text += " at " + o.at; o.token != "" {
		text += " as " + o.token
	}
	return text
}

func (o operation) isHTTP() bool {
	return slices.Contains([]string{"GET", "PUT", "POST", "DELETE"}, o.verb)
}

func (o operation) disrupts() bool { return !o.isHTTP() && o.verb != lookup && o.verb != command }

func (o operation) request() string {
	switch {
	case !o.isHTTP():
		return strings.Join(slices.Concat([]string{o.target}, o.params, o.args), " ")
	case len(o.params) == 0:
		return "/v1/" + o.target
	}
	return "/v1/" + o.target + "?" + strings.Join(o.params, "&")
}

// route is the operation without its names and parameters. Differences with one route and place count as one.
func (o operation) route() string {
	switch parts := strings.Split(o.target, "/"); {
	case o.verb == lookup:
		return lookup
	case parts[0] == "kv":
		return o.verb + " kv"
	default:
		return o.verb + " " + strings.Join(parts[:min(2, len(parts))], "/")
	}
}

// reads says whether the operation may be repeated, because it changes nothing.
func (o operation) reads() bool { return o.verb == "GET" || o.verb == lookup }

// involves says whether the operation starts in a datacenter or names it.
func (o operation) involves(datacenter string) bool { return strings.Contains(o.String(), datacenter) }

// shell returns the operation as a command, for the variables that -hold prints.
func (o operation) shell() string {
	agent := "$" + variableOf(o.at)
	token := ""
	if o.token != "" {
		token = "$" + o.token
	}
	curl := fmt.Sprintf(`curl -s -H "X-Consul-Token: %s"`, token)
	var line string
	switch o.verb {
	case lookup:
		return fmt.Sprintf("dig @${%s%%:*} -p %s_dns %s", agent[1:], agent, o.target)
	case command:
		line = fmt.Sprintf("CONSUL_HTTP_ADDR=%s CONSUL_HTTP_TOKEN=%s $program %s", agent, token, o.target)
		for _, arg := range slices.Concat(o.params, o.args) {
			line += " " + quoted(arg)
		}
		if o.body != "" {
			line = "printf %s " + quoted(o.body) + " | " + line
		}
		return line
	case restart:
		signal := "KILL"
		if strings.Contains(o.at, "server") {
			signal = "TERM"
		}
		return fmt.Sprintf(`kill -%s %[2]s_pid; sleep 2; %[2]s_start >/dev/null & %s_pid=$!`, signal, agent, agent[1:])
	case stop:
		return fmt.Sprintf("kill %s_pid", agent)
	case resume:
		return fmt.Sprintf(`%s_start >/dev/null & %s_pid=$!`, agent, agent[1:])
	case configure:
		return fmt.Sprintf("printf %%s %s >%s_options", quoted(o.body), agent)
	case save:
		return fmt.Sprintf("%s -o %s.snap %s/v1/snapshot", curl, o.at, agent)
	case restore:
		return fmt.Sprintf("%s -T %s.snap %s/v1/snapshot", curl, o.at, agent)
	}
	if line = curl + " -X " + o.verb + " " + quoted(agent+o.request()); o.body != "" {
		line += " --data-binary " + quoted(o.body)
	}
	if o.keep != "" {
		line = fmt.Sprintf("%s=$(%s | jq -r '[.] | flatten | .[0].%s')", o.keep, line, o.field)
	}
	return line
}

func variableOf(agent string) string { return strings.ReplaceAll(agent, "-", "_") }

// templatePattern matches what the agent fills in, such as ${value.name} in a binding rule.
var templatePattern = regexp.MustCompile(`\$\{\w+[^\w}]`)

// quoted protects a text from the shell, except for its variables.
func quoted(text string) string {
	if !strings.Contains(text, "$") {
		return "'" + text + "'"
	}
	text = strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(text)
	return `"` + templatePattern.ReplaceAllString(text, `\$0`) + `"`
}
