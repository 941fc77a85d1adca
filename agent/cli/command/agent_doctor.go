package command

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"slices"
	"strings"
	"time"

	"concord/agent/cli/client"
	"concord/agent/cli/doctor"
	"concord/agent/internal/nesting"
	"concord/internal/text/escape"
	"concord/internal/version"
)

var doctorVerbs = []verb{{
	name: "doctor", usage: "[options] [ADDRESS...]", offline: true,
	synopsis: "Diagnoses a cluster and suggests fixes",
	about: "Inspects a cluster through the HTTP API of an agent, and reports each problem with a remedy.\n  Give the " +
		"HTTP addresses of more agents to compare their views and clocks. The token is sent to all of\n  them. It needs " +
		"operator:read, agent:read, node:read, service:read and keyring:read.\n\n  Exit codes: 0 if there is no problem, " +
		"2 if there is one, 1 for a usage error.\n  Notes are not problems." +
		"\n\n  All servers of a cluster:\n\n      $ PROGRAM doctor " +
		"10.0.0.1:8500 10.0.0.2:8500 10.0.0.3:8500\n\n  A server that does not start:\n\n      $ PROGRAM doctor " +
		"-data-dir=/var/lib/concord\n\n  For a script:",
	example: "doctor -json", setup: examine,
}}

func examine(fs *flag.FlagSet) func(*call) error {
	var at client.Options
	at.Flags(fs)
	dir := fs.String("data-dir", "", "Inspect the data directory of a stopped server.")
	asJSON := fs.Bool("json", false, "Print a list of findings in JSON, each with Name, Severity, What and Remedy.")
	skipServices := fs.Bool("skip-services", false, "Leave out the users' services, with their checks, tokens and "+
		"routing, so that a script can gate an upgrade on the exit code.")
	return func(c *call) error {
		var found []doctor.Finding
		var verified string
		if *dir != "" {
			if len(c.args) > 0 {
				return badUsage("give either -data-dir or the addresses of agents, not both")
			}
			if err := actAsOwner(*dir); err != nil {
				return err
			}
			found, verified = c.examineDirectory(*dir, *asJSON)
		} else {
			at.Network = c.http.Network
			agents, err := agentsAt(at, c.args)
			if err != nil {
				return err
			}
			found, verified = doctor.Diagnose(context.Background(), agents, *skipServices)
		}
		wrong := false
		for i := range found {
			wrong = wrong || found[i].Severity != doctor.Note
		}
		if err := c.findings(found, *asJSON); err != nil {
			return err
		}
		if !*asJSON && slices.ContainsFunc(found, doctor.Finding.MovesData) && (*dir == "" || nesting.Inside(*dir) != nil) {
			c.ui.Warn("Instances of concord@ keep their data inside the main agent's directory. There, " + nesting.Advice + ".")
		}
		if verified != "" && !*asJSON {
			c.ui.Warn(line(verified)) // standard output has only the findings
		}
		if wrong {
			return exit(2)
		}
		return nil
	}
}

// examineDirectory shows its progress each second unless it is quiet, and returns a last line about it.
func (c *call) examineDirectory(dir string, quiet bool) (found []doctor.Finding, verified string) {
	const mib = 1 << 20
	shown, sum := time.Now(), int64(0)
	found = doctor.Directory(dir, func(read, total int64) {
		if sum = read; !quiet && time.Since(shown) >= time.Second {
			shown = time.Now()
			c.ui.Warn(fmt.Sprintf("Verifying the files: %d of %d MiB (%d %%)", read/mib, total/mib, 100*read/max(total, 1)))
		}
	})
	if sum > 0 {
		verified = fmt.Sprintf("Read %.1f MiB to verify the files.", float64(sum)/mib)
	}
	return found, verified
}

// agentsAt are the agents at some addresses, or that of the flags and the environment.
func agentsAt(at client.Options, addresses []string) (map[string]doctor.API, error) {
	if len(addresses) == 0 {
		api, err := client.New(at)
		if err != nil {
			return nil, err
		}
		return map[string]doctor.API{api.Address(): api}, nil
	}
	if at.Addr != "" {
		addresses = append(addresses, at.Addr)
	}
	out := map[string]doctor.API{}
	for _, addr := range addresses {
		if strings.HasPrefix(addr, "-") {
			return nil, badUsage("%s follows an address: options must come first", addr)
		}
		at.Addr = addr
		api, err := client.New(at)
		if err != nil {
			return nil, err
		}
		out[api.Address()] = api
	}
	return out, nil
}

func (c *call) findings(found []doctor.Finding, asJSON bool) error {
	for i := range found {
		found[i].Remedy = strings.ReplaceAll(found[i].Remedy, "PROGRAM", version.Program())
	}
	if asJSON {
		return c.printJSON(found, "  ")
	}
	if len(found) == 0 {
		c.ui.Output("Nothing is wrong.")
	}
	for _, f := range found {
		what := f.What
		if !f.Lines {
			what = line(what)
		}
		c.ui.Output(fmt.Sprintf("%s: %s (%s)\n    %s", strings.ToUpper(string(f.Severity)), what, f.Name, f.Remedy))
		if f.Entry != nil { // no line of JSON is EOF, and the quotes keep the shell from expanding a client's names
			text, err := json.MarshalIndent(f.Entry, "", "  ")
			if err != nil {
				return err
			}
			c.ui.Output(fmt.Sprintf("\n%s config write - <<'EOF'\n%s\nEOF\n", version.Program(),
				escape.JSON(string(text))))
		}
	}
	return nil
}
