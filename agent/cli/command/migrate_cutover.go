package command

import (
	"context"
	"flag"
	"fmt"
	"net/url"
	"os"
	"os/signal"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"concord/agent/cli/client"
	"concord/agent/cli/doctor"
	"concord/agent/cli/migrate"
	"concord/agent/cli/migrate/cutover"
	"concord/internal/sys/subprocess"
	"concord/internal/text/escape"
)

var cutoverVerb = verb{
	name: "migrate cutover", usage: "[options] [HOST=]ADDRESS...", offline: true,
	synopsis: "Replaces Consul's servers with Concord's",
	about: "Runs 'migrate check', fences Consul, saves and verifies its last snapshot, masks Consul, and starts Concord." +
		"\n  Give the HTTP address of each server, and the five shell commands. They must not prompt, and must be safe to " +
		"repeat.\n  In them, the word HOST and $HOST stand for the host of the address, or for the HOST that you write " +
		"before it.\n  $NODE is the node name.\n\n  On a doubt before Consul is masked, the command starts Consul again. " +
		"After that it never does, and the\n  same command resumes. Exit codes: 0 if Concord runs, 2 if the check has " +
		"found a problem, else 1.",
	example: "migrate cutover -stop-consul='ssh HOST systemctl stop consul' ... s1:8500 s2:8500 s3:8500",
	setup:   migrateCutover,
}

var stepUsage = map[cutover.Step]string{
	cutover.StopConsul:   "Command that stops Consul on a server, without a leave.",
	cutover.StartConsul:  "Command that starts Consul on a server again.",
	cutover.CopySnapshot: "Command that writes its input to initial.snap in a server's data directory.",
	cutover.MaskConsul:   "Command that keeps Consul from starting on a server, and moves its directory raft aside.",
	cutover.StartConcord: "Command that starts Concord on a server, and does not wait for the other servers.",
}

func migrateCutover(fs *flag.FlagSet) func(*call) error {
	check := newMigrationCheck(fs)
	commands := shellSteps{}
	for _, step := range cutover.Steps {
		commands[step] = fs.String(string(step), "", stepUsage[step])
	}
	plan := cutover.Plan{Do: commands.do}
	fs.StringVar(&plan.Dir, "dir", "cutover", "Directory for the last snapshot, and for the journal by which a run resumes.")
	fs.DurationVar(&plan.Patience, "timeout", 2*time.Minute, "Limit for each command, and for each wait for the servers.")
	return func(c *call) (err error) {
		for _, step := range cutover.Steps {
			if strings.TrimSpace(*commands[step]) == "" {
				return missing("Missing -" + string(step) + ": " + stepUsage[step])
			}
		}
		if plan.Patience <= 0 {
			return badUsage("-timeout must be positive")
		}
		if plan.Servers, err = check.servers(c); err != nil {
			return err
		}
		var saying sync.Mutex
		plan.Say = func(format string, args ...any) {
			saying.Lock()
			defer saying.Unlock()
			c.ui.Output(time.Now().Format("15:04:05.0  ") + fmt.Sprintf(format, args...))
		}
		var apis []migrate.API
		for _, s := range plan.Servers {
			apis = append(apis, s.API)
		}
		plan.Check = func(ctx context.Context) error { return check.run(ctx, c, apis, false) }
		ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
		defer stop()
		outage, err := plan.Run(ctx)
		if err != nil {
			return err
		}
		plan.Say("Concord serves Consul's last state. Writes have failed for at most %.1f s", outage.Seconds())
		return c.listUnprotected(ctx, plan.Servers)
	}
}

// servers reads the arguments.
func (m *migrationCheck) servers(c *call) (all []cutover.Server, err error) {
	if len(c.args) == 0 {
		return nil, missing("Name the HTTP address of each server")
	}
	if err := m.validate(); err != nil {
		return nil, err
	}
	for _, arg := range c.args {
		host, address, named := strings.Cut(arg, "=")
		if !named {
			address = arg
		}
		at := m.at
		at.Addr, at.Network, at.Stale = address, c.http.Network, false
		api, err := client.New(at)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", arg, err)
		}
		if u, err := url.Parse("//" + address[strings.LastIndex(address, "/")+1:]); err == nil && !named {
			host = u.Hostname()
		}
		if host == "" || strings.HasPrefix(host, "-") {
			return nil, badUsage("%s names no host: write HOST=ADDRESS, and put options before the addresses", arg)
		}
		all = append(all, cutover.Server{Host: host, API: api})
	}
	return all, nil
}

// shellSteps are the operator's commands.
type shellSteps map[cutover.Step]*string

// hostWord leaves $HOST and ${HOST} to the shell.
var hostWord = regexp.MustCompile(`(\$\{?)?\bHOST\b`)

func (s shellSteps) do(ctx context.Context, step cutover.Step, host, node, input string) error {
	line := hostWord.ReplaceAllStringFunc(*s[step], func(word string) string {
		if word != "HOST" {
			return word
		}
		return escape.Shell(host)
	})
	cmd := subprocess.Command(ctx, time.Second/10, subprocess.SystemShell(line)...)
	output := &subprocess.Tail{Max: 2 << 10}
	cmd.Env, cmd.Stdout, cmd.Stderr = append(os.Environ(), "HOST="+host, "NODE="+node), output, output
	if input != "" {
		f, err := os.Open(input)
		if err != nil {
			return err
		}
		defer f.Close()
		cmd.Stdin = f
	}
	// A server that the command has started in the background may keep the output open.
	if err := cmd.Run(); err != nil && (cmd.ProcessState == nil || !cmd.ProcessState.Success()) {
		if ctx.Err() != nil {
			err = context.Cause(ctx)
		}
		return fmt.Errorf("%w: %s", err, strings.TrimSpace(string(output.Kept)))
	}
	return nil
}

// protections are the findings of doctor that name one which is off.
var protections = []string{"acl-open", "gossip-open", "server-exposed", "single-server", "history-off", "backup-none"}

func (c *call) listUnprotected(ctx context.Context, servers []cutover.Server) error {
	first := servers[0].API
	found, _ := doctor.Diagnose(ctx, map[string]doctor.API{first.Address(): first}, true)
	found = slices.DeleteFunc(found, func(f doctor.Finding) bool { return !slices.Contains(protections, f.Name) })
	var autopilot struct{ MinQuorum int }
	if first.Get("/v1/operator/autopilot/configuration", nil, &autopilot) == nil && autopilot.MinQuorum > 0 &&
		autopilot.MinQuorum < min(3, len(servers)) {
		found = append(found, doctor.Finding{Name: "min-quorum", Severity: doctor.Note,
			What:   fmt.Sprintf("Autopilot may shrink the cluster to %d voters, which tolerate no failure.", autopilot.MinQuorum),
			Remedy: "Run 'PROGRAM operator autopilot set-config -min-quorum=3'."})
	}
	found = append(found, doctor.Finding{Name: "dns-stale-off", Severity: doctor.Note,
		What:   "While no server responds, DNS at client agents fails, instead of repeating its last answers.",
		Remedy: `Set dns_config { stale_if_error = "1h" } on each client agent that you switch to Concord.`})
	c.ui.Output("\nThese protections are still off:")
	return c.findings(found, false)
}
