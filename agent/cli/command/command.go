// Package command has the verbs of the command line that talk to an agent. Each file is named after what its verbs are
// about, the general first: acl_role.go, kv_lock.go.
package command

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"net/url"
	"os"
	"slices"
	"strings"
	"text/tabwriter"

	"golang.org/x/term"

	"concord/agent/cli"
	"concord/agent/cli/client"
	"concord/internal/text/typo"
	"concord/internal/version"
)

// verb is a command: its name, its description, its flags, and its work.
type verb struct {
	name     string // with its group: "kv put"
	usage    string // arguments, for the first line of the help
	synopsis string
	about    string
	example  string
	offline  bool // talks to no agent, so it has no flags to find one
	gossip   bool // talks to a gossip-only agent, which has a protocol of its own
	checks   bool // refuses arguments itself
	lenient  bool // ignores arguments as Consul does, because it only shows something or does no harm
	// files reads flags that the command line leaves out from files; nil: there are none.
	files func(fs *flag.FlagSet) error
	// setup defines the verb's own flags and returns the function that runs it.
	setup func(fs *flag.FlagSet) func(*call) error
}

// call is a verb being run.
type call struct {
	args  []string
	given []*flag.Flag // the verb's own flags that the user has set
	api   *client.Client
	http  client.Options // of api, for verbs that ask other agents, too
	rpc   rpcAddress     // for gossip verbs
	ui    cli.UI
	stdin io.Reader
	usage string // how the verb is called
}

// usageError is an error in the way that a verb was called.
type usageError struct {
	text string
	help bool // show how it is called
}

func (e *usageError) Error() string { return e.text }

func badUsage(format string, args ...any) error {
	return &usageError{text: fmt.Sprintf(format, args...)}
}

// missing is the error of a verb without its main argument.
func missing(text string) error { return &usageError{text: text + "\n", help: true} }

// exit ends a verb with a code, after it has printed everything.
type exit int

func (e exit) Error() string { return fmt.Sprintf("exit %d", int(e)) }

// runner is a verb as a cli.Command.
type runner struct {
	v      verb
	ui     cli.UI
	stdin  io.Reader
	preset client.Options
}

func (r *runner) Synopsis() string { return r.v.synopsis }

// finding are the flags that say where the agent is, of either kind.
type finding struct {
	http client.Options
	rpc  rpcAddress
}

func (r *runner) flagSet() (*flag.FlagSet, *finding, func(*call) error) {
	fs := flag.NewFlagSet(r.v.name, flag.ContinueOnError)
	fs.SetOutput(io.Discard)
	run := r.v.setup(fs)
	var f finding
	switch {
	case r.v.gossip:
		f.rpc.flags(fs)
	case !r.v.offline:
		f.http.Flags(fs)
	}
	f.http.Network, f.http.Token = r.preset.Network, r.preset.Token
	return fs, &f, run
}

// usage shows how to call the verb, and where to find more.
func (r *runner) usage() string {
	return fmt.Sprintf("Usage: %s %s %s\n\n  See '%[1]s %[2]s -help'.", version.Program(), r.v.name, r.v.usage)
}

// Help describes the verb.
func (r *runner) Help() string {
	var b strings.Builder
	program := version.Program()
	fmt.Fprintf(&b, "Usage: %s %s %s\n\n  %s\n\n      $ %s %s\n\nOptions:\n\n", program, r.v.name, r.v.usage, r.v.about, program, r.v.example)
	others := connection()
	var own, common strings.Builder // the verb's own options come first, or nobody would find them
	fs, _, _ := r.flagSet()
	fs.VisitAll(func(f *flag.Flag) {
		to := &own
		if others.Lookup(f.Name) != nil {
			to = &common
		}
		fmt.Fprintf(to, "  -%s\n     %s\n", f.Name, f.Usage)
	})
	b.WriteString(own.String())
	if own.Len() > 0 && common.Len() > 0 {
		b.WriteString("\nConnection:\n\n")
	}
	b.WriteString(common.String())
	return strings.ReplaceAll(b.String(), "PROGRAM", program)
}

func (r *runner) Completes() (*flag.FlagSet, bool) {
	fs, _, _ := r.flagSet()
	return fs, true
}

// Run runs the verb: 0 if it succeeded, 1 if not.
func (r *runner) Run(args []string) int {
	fs, f, run := r.flagSet()
	if err := fs.Parse(args); err != nil {
		if err == flag.ErrHelp {
			r.ui.Output(r.Help())
			return 0
		}
		r.ui.Error(typo.Flag(err, fs).Error() + "\n" + r.usage())
		return 1
	}
	if r.v.files != nil {
		if err := r.v.files(fs); err != nil {
			r.ui.Error(err.Error())
			return 1
		}
	}
	if takesNone := strings.TrimPrefix(r.v.usage, "[options]") == ""; takesNone && fs.NArg() > 0 && !r.v.checks &&
		!r.v.lenient {
		// An ignored argument may have named a node, and the command would then do harm to another one.
		r.ui.Error(fmt.Sprintf("Too many arguments (expected 0, got %d)", fs.NArg()))
		return 1
	}
	if err := lateFlag(fs); err != nil && r.v.lenient {
		r.ui.Error(err.Error())
		return 1
	}
	api, err := client.New(f.http)
	if err != nil && !r.v.gossip && !r.v.offline {
		r.ui.Error("Error connecting to Consul agent: " + err.Error())
		return 1
	}
	c := &call{args: fs.Args(), given: ownFlags(fs), api: api, http: f.http, rpc: f.rpc, ui: r.ui, stdin: r.stdin,
		usage: r.usage()}
	err = run(c)
	var code exit
	var wrong *usageError
	switch {
	case err == nil:
		return 0
	case errors.As(err, &code):
		return int(code)
	case errors.As(err, &wrong) && wrong.help:
		r.ui.Error(wrong.text + "\n" + r.usage())
	case strings.Contains(err.Error(), "No cluster leader") && f.http.Stale:
		r.ui.Error(fmt.Sprintf("%v\nRun '%s doctor' to see why. Writes need a leader. So do reads at a server that has no "+
			"recent state: try each of the other servers.", err, version.Program()))
	case strings.Contains(err.Error(), "No cluster leader"): // the API has only this text for it, which clients parse
		r.ui.Error(fmt.Sprintf("%v\nRun '%s doctor' to see why. Commands that only read work without a leader if you add "+
			"-stale.", err, version.Program()))
	default:
		r.ui.Error(err.Error())
	}
	return 1
}

// hint tells a person something that a script does not expect in the output.
func (c *call) hint(text string) {
	if term.IsTerminal(int(os.Stderr.Fd())) {
		c.ui.Warn(text)
	}
}

// none is the setup of a verb without flags of its own.
func none(run func(*call) error) func(*flag.FlagSet) func(*call) error {
	return func(*flag.FlagSet) func(*call) error { return run }
}

// connection are the flags of all commands that talk to an agent.
func connection() *flag.FlagSet {
	fs := flag.NewFlagSet("", flag.ContinueOnError)
	new(client.Options).Flags(fs)
	return fs
}

// idle defines the flags of other commands for one that asks no agent, since scripts pass them to all.
func idle(fs *flag.FlagSet) {
	connection().VisitAll(func(f *flag.Flag) {
		fs.Var(f.Value, f.Name,
			"Has no effect: this command does not contact an agent.")
	})
}

// group is a command that only has subcommands.
type group struct{ name, synopsis string }

func (g *group) Synopsis() string { return g.synopsis }

func (g *group) Help() string {
	return fmt.Sprintf("Usage: %s %s <subcommand> [options] [args]\n\n  %s.\n\n      $ %[1]s %[2]s -help", version.Program(), g.name, g.synopsis)
}

// Run shows the help.
func (g *group) Run([]string) int { return cli.ShowHelp }

var groups = []group{
	{"kv", "Reads and writes the key-value store"},
	{"session", "Manages sessions, which hold locks"},
	{"catalog", "Lists datacenters, nodes and services"},
	{"query", "Manages and runs prepared queries"},
	{"services", "Registers and deregisters services with the agent"},
	{"snapshot", "Backs up and restores the servers' state"},
	{"migrate", "Prepares a migration from Consul"},
	{"operator", "Manages Raft, autopilot and upgrades, and reports usage"},
	{"peering", "Manages peerings with other clusters"},
	{"operator raft", "Shows and changes the Raft configuration"},
	{"operator usage", "Counts services and nodes"},
	{"operator autopilot", "Shows and configures autopilot"},
	{"operator upgrade", "Shows and finishes an upgrade"},
	{"acl", "Manages ACL tokens, policies, roles and auth methods"},
	{"acl token", "Manages tokens"},
	{"acl policy", "Manages policies, which grant permissions"},
	{"acl role", "Manages roles, which are sets of policies"},
	{"acl templated-policy", "Shows the built-in templated policies"},
	{"acl auth-method", "Manages auth methods, which issue tokens at login"},
	{"acl binding-rule", "Manages the binding rules of auth methods"},
	{"config", "Manages config entries"},
	{"intention", "Manages intentions, which authorize calls between services"},
	{"connect", "Runs proxies and manages the service mesh"},
	{"connect ca", "Shows and changes the configuration of the mesh CA"},
	{"tls", "Creates a CA and certificates for agents"},
	{"tls ca", "Creates the agent CA"},
	{"tls cert", "Creates certificates"},
	{"troubleshoot", "Diagnoses ports, proxies and upstreams"},
	{"gossip", "Runs and controls gossip-only agents, compatible with Serf"},
}

var allVerbs = [][]verb{
	aclVerbs,
	policyVerbs,
	roleVerbs,
	templateVerbs,
	tokenVerbs,
	authMethodVerbs,
	backupVerbs,
	bindingRuleVerbs,
	catalogVerbs,
	clusterVerbs,
	configVerbs,
	connectCAVerbs,
	connectVerbs,
	envoyVerbs,
	grpcVerbs,
	doctorVerbs,
	eventVerbs,
	exportVerbs,
	gossipVerbs,
	historyVerbs,
	intentionVerbs,
	keyringVerbs,
	kvVerbs,
	maintVerbs,
	explainVerbs,
	lockVerbs,
	loginVerbs,
	migrateVerbs,
	monitorVerbs,
	operatorVerbs,
	peeringVerbs,
	queryVerbs,
	recoverVerbs,
	rttVerbs,
	servicesVerbs,
	sessionVerbs,
	snapshotVerbs,
	restoreVerbs,
	snapshotStatusVerbs,
	tlsVerbs,
	inviteVerbs,
	troubleshootVerbs,
	topVerbs,
	upgradeVerbs,
	usageVerbs,
	versionVerbs,
}

// Commands returns the commands by name.
func Commands(ui cli.UI) cli.Commands { return CommandsFor(client.Options{}, ui) }

// CommandsFor is Commands with a preset Network and Token, for tests that run several hosts in one process.
func CommandsFor(preset client.Options, ui cli.UI) cli.Commands {
	out := cli.Commands{}
	for i := range groups {
		out[groups[i].name] = &groups[i]
	}
	for _, vs := range allVerbs {
		for _, v := range vs {
			out[v.name] = &runner{v: v, ui: screen{ui}, stdin: os.Stdin, preset: preset}
		}
	}
	return out
}

// table prints rows in columns. The first row has the heads.
func (c *call) table(rows [][]string) {
	var b strings.Builder
	w := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
	for _, row := range rows {
		fmt.Fprintln(w, cells(row))
	}
	w.Flush()
	lines := strings.Split(strings.TrimSuffix(b.String(), "\n"), "\n")
	for i := range lines {
		lines[i] = strings.TrimRight(lines[i], " ")
	}
	c.ui.Output(strings.Join(lines, "\n"))
}

// list is a flag that may be given more than once.
type list []string

func (l *list) String() string     { return strings.Join(*l, ",") }
func (l *list) Set(v string) error { *l = append(*l, v); return nil }

// pairs is a flag of the form key=value that may be given more than once.
type pairs map[string]string

func (p pairs) String() string { return "" }
func (p pairs) Set(text string) error {
	k, v, ok := strings.Cut(text, "=")
	if !ok {
		return fmt.Errorf("Missing \"=\" value in argument: %s", text)
	}
	p[k] = v
	return nil
}

// query adds the pairs to a query, as key:value.
func (p pairs) query(q url.Values, name string) {
	for _, k := range slices.Sorted(maps.Keys(p)) {
		q.Add(name, k+":"+p[k])
	}
}
