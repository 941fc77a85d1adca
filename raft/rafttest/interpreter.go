package rafttest

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"concord/internal/invariant"
	"concord/internal/setting"
	"concord/raft"
	"concord/spec"
)

// Interpreter runs the command language of raft/testdata. A file is a sequence of blocks:
//
//	# a comment
//	command argument key=value
//	another command
//	----
//	what they print
//
// separated by empty lines. The commands are listed, with examples, in the file interpreter.go. A violated property
// ends its block with a line that begins with "violated".
type Interpreter struct {
	// Observe, if set before the first command, becomes Cluster.Observe. It also gets events for commands and
	// violations.
	Observe func(Event)
	// Unjudged and Tally, if set before the first command, become the Cluster's fields of the same names.
	Unjudged bool
	Tally    *spec.Tally

	c     *Cluster
	cfg   raft.Config
	out   strings.Builder
	quiet bool

	stepwise bool
	only     raft.ID
	settings setting.List
	waived   spec.Waivers
}

// NewInterpreter returns an interpreter without servers.
func NewInterpreter() *Interpreter { return &Interpreter{} }

// NewSolo returns an interpreter that runs only one server of its cluster, and prints only errors and the results of
// commands, without a trace. The caller plays the other servers, through the Network of the Cluster.
func NewSolo(id raft.ID) *Interpreter { return &Interpreter{only: id} }

// Cluster returns the cluster that the commands have made.
func (in *Interpreter) Cluster() *Cluster { return in.cluster() }

// Golden runs the blocks in text, which is the content of a file for an Interpreter. It returns the text with each
// block's expected output replaced by the actual output.
func Golden(text string) string { return NewInterpreter().Golden(text) }

// Golden is like the function Golden, but runs the blocks on this interpreter.
func (in *Interpreter) Golden(text string) string {
	var out []string
	for block := range strings.SplitSeq(strings.TrimSpace(text), "\n\n") {
		input, _, isRun := strings.Cut(block, "\n----")
		if isRun {
			block = input + "\n----\n" + strings.TrimSuffix(in.Exec(input), "\n")
		}
		out = append(out, block)
	}
	return strings.Join(out, "\n\n") + "\n" + in.unusedSettings()
}

// command is a line, split.
type command struct {
	name string
	args []string
	opts map[string]string
	rest string // all behind the name
}

func (c *command) id(i int) raft.ID {
	if i < len(c.args) {
		return raft.ID(c.args[i])
	}
	return ""
}

func (c *command) number(i int) uint64 {
	v, _ := strconv.ParseUint(string(c.id(i)), 10, 64)
	return v
}

func (c *command) ids(from int) []raft.ID {
	var ids []raft.ID
	for _, a := range c.args[from:] {
		ids = append(ids, raft.ID(a))
	}
	return ids
}

func parse(line string) command {
	fields := strings.Fields(line)
	c := command{name: fields[0], opts: map[string]string{}, rest: strings.Join(fields[1:], " ")}
	for _, f := range fields[1:] {
		if k, v, ok := strings.Cut(f, "="); ok {
			c.opts[k] = v
		} else {
			c.args = append(c.args, f)
		}
	}
	return c
}

// Exec runs a block of commands and returns what they print.
func (in *Interpreter) Exec(block string) (printed string) {
	in.out.Reset()
	defer func() {
		if p := recover(); p != nil {
			property := ""
			switch v := p.(type) {
			case badVariant:
				in.printf("error: %v", v)
				printed = in.out.String()
				return
			case invariant.Violation:
				p = v.Message
			case *spec.Violation:
				property = "specification: "
			default:
				if invariant.IsAccident(p) {
					p = invariant.Describe(p)
				}
			}
			in.printf("violated %s%v", property, p)
			err, _ := p.(error)
			in.cluster().observe(Event{Kind: Violated, Text: fmt.Sprint(p), Err: err})
			printed = in.out.String()
		}
	}()
	for line := range strings.Lines(block) {
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' {
			continue
		}
		in.quiet = strings.HasPrefix(line, "@") // @command: without the trace
		c := parse(strings.TrimPrefix(line, "@"))
		run, ok := commands[c.name]
		if !ok {
			in.printf("unknown command %q", c.name)
			continue
		}
		if in.c != nil {
			in.c.observe(Event{Kind: Commanded, Server: in.c.Server(c.id(0)), Text: strings.TrimPrefix(line, "@")})
		}
		if err := run(in, &c); err != nil {
			in.printf("error: %v", err)
		}
	}
	if in.out.Len() == 0 {
		return "ok\n"
	}
	return in.out.String()
}

func (in *Interpreter) printf(format string, args ...any) {
	fmt.Fprintf(&in.out, format+"\n", args...)
}

func (in *Interpreter) cluster() *Cluster {
	if in.c != nil {
		return in.c
	}
	in.c = New(in.cfg, 1)
	in.c.stepwise, in.c.only, in.c.Observe = in.stepwise, in.only, in.Observe
	in.c.Unjudged, in.c.Tally = in.Unjudged, in.Tally
	in.c.Waived, in.c.Configure = in.waived, in.configure
	if in.only == "" {
		in.c.Trace = func(format string, args ...any) {
			if !in.quiet {
				in.printf(format, args...)
			}
		}
	}
	return in.c
}

// on runs f with the running server that the command names first.
func on(f func(in *Interpreter, c *command, s *Server) error) func(*Interpreter, *command) error {
	return func(in *Interpreter, c *command) error {
		s := in.cluster().Server(c.id(0))
		if s == nil {
			return fmt.Errorf("no server %q", c.id(0))
		}
		if s.Node == nil && c.name != "start" {
			return fmt.Errorf("%s is down", s.ID)
		}
		return f(in, c, s)
	}
}

var commands = map[string]func(*Interpreter, *command) error{
	"config":   setConfig,          // config [stepwise] lease=300ms without=prevote quorums=4/2 ...: before any server
	"set":      set,                // set prevote=off a.max-inflight=1: any field of raft.Config, before any server
	"waive":    waive,              // waive vote-is-due: the judges let that rule pass, before any server
	"cluster":  bootstrap,          // cluster a b c nonvoters=d,e
	"servers":  withLogs,           // servers a=1,4 b=1,2,2 [term=5]: terms of their logs, the first the configuration's
	"add":      add,                // add d: a new server with nothing on its disks
	"timeout":  on(timeout),        // timeout a: time passes to its next deadline; only it ticks
	"elect":    on(elect),          // elect a: timeout, and everything settles
	"pass":     pass,               // pass 100ms: time passes, nobody ticks
	"wake":     on(wake),           // wake a: as timeout, but only its own clock moves
	"wait":     on(wait),           // wait a 100ms: as pass, but only its own clock moves
	"tick":     on(tickServer),     // tick a
	"run":      run,                // run 1s: time passes, and everything that it brings
	"settle":   settle,             // all messages and all work
	"deliver":  deliver,            // deliver [from=a] [to=b] [type=Append] [count=1] [nth=2] [keep=1]
	"drop":     drop,               // drop [from=a] [to=b] [type=Append]
	"work":     on(work),           // work a: its disk and state machine, no messages
	"write":    on(write),          // write a: its oldest write becomes durable, also on a disk that is held
	"check":    check,              // all properties that Check knows
	"network":  network,            // shows the messages on the way
	"cut":      cut,                // cut a b: b hears nothing from a
	"isolate":  isolate,            // isolate a b: from all others
	"heal":     heal,               //
	"crash":    on(crash),          // crash a [durable=1]: so many pending writes reach the disk
	"wipe":     on(wipe),           // wipe a: it crashes and loses its disks
	"start":    on(start),          // start a
	"hold":     on(hold),           // hold a disk|apply|reads
	"release":  on(release),        // release a disk|apply|reads
	"propose":  on(propose),        // propose a x y z
	"change":   on(change),         // change a add-voter d [prev=3]
	"transfer": on(transfer),       // transfer a [b]
	"read":     on(readIndex),      // read a 7 [lease] [after=3]: an answer below 3, or by default below any commit, is stale
	"lease":    on(lease),          // lease a
	"lost":     on(connectionLost), // lost b: its leader's process is gone
	"gone":     on(unreachable),    // gone a b: messages from a to b are being lost
	"compact":  on(compact),        // compact a 5: flush, and delete the log below 5
	"status":   status,             // a line for each server
	"logs":     logs,               // the terms of the durable logs
	"follower": on(showFollowers),  // follower a: what leader a knows
	"step":     on(step),           // step a type=Append from=b term=3 ...: a message out of nowhere

	"lose-state":  on(loseState),  // lose-state a: it crashes, and sets its state aside
	"lose-log":    on(loseLog),    // lose-log a: the same, and it loses its log and its vote
	"lose-tail":   on(loseTail),   // lose-tail a: it crashes, and finds its last entry damaged
	"install-own": on(installOwn), // install-own a: the state that it has set aside
	"pause":       on(setPaused),  // pause a: it applies nothing, and asks for a snapshot
	"resume":      on(setPaused),  // resume a
	"write-chunk": on(writeChunk), // write-chunk a: as write, for the chunk of a snapshot

	"store-testimony": on(storeTestimony), // store-testimony a: for its next start
	"image":           on(takeImage),      // image a: of its disks
	"revert":          on(fromImage),      // revert a: it crashes, and its disks go back to the image
	"copy":            on(fromImage),      // copy a: a second machine starts from the image, and takes its place
	"swap":            on(swap),           // swap a: the machine that has waited takes the place of the other
}

func setConfig(in *Interpreter, c *command) error {
	in.stepwise = c.id(0) == "stepwise"
	in.cfg.FaultPoints = func(point string) bool {
		// A stepwise election timer gets its earliest time. A trace can still let it fire later.
		return point == c.opts["fault"] || in.stepwise && point == "raft/eager-election"
	}
	for key, value := range c.opts {
		d, _ := time.ParseDuration(value)
		n, _ := strconv.Atoi(value)
		var err error
		switch key {
		case "fault": // a fault point that always fires
		case "heartbeat":
			in.cfg.HeartbeatInterval = d
		case "election":
			in.cfg.ElectionTimeout = d
		case "lease":
			in.cfg.LeaseTimeout = d
		case "max-entries":
			in.cfg.MaxAppendEntries = n
		case "inflight":
			in.cfg.MaxInflight = n
		case "cache":
			in.cfg.CacheBytes = n
		case "uncommitted":
			in.cfg.MaxUncommittedBytes = n
		case "without":
			err = in.cfg.Without.UnmarshalText([]byte(value))
		case "quorums":
			var q raft.Flexible
			err = q.UnmarshalText([]byte(value))
			in.cfg.Quorums = q
		default:
			err = fmt.Errorf("unknown option %q", key)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func bootstrap(in *Interpreter, c *command) error {
	var nonvoters []raft.ID
	for _, id := range strings.FieldsFunc(c.opts["nonvoters"], func(r rune) bool { return r == ',' }) {
		nonvoters = append(nonvoters, raft.ID(id))
	}
	return in.cluster().Bootstrap(c.ids(0), nonvoters)
}

func withLogs(in *Interpreter, c *command) error {
	var cfg raft.Configuration
	least, _ := strconv.ParseUint(c.opts["term"], 10, 64)
	delete(c.opts, "term")
	for id := range c.opts {
		cfg.Servers = append(cfg.Servers, raft.Server{ID: raft.ID(id), Suffrage: raft.Voter})
	}
	slices.SortFunc(cfg.Servers, func(a, b raft.Server) int { return compare(a.ID, b.ID) })
	for _, s := range cfg.Servers {
		st := raft.InitialState{FirstIndex: 1}
		for i, t := range strings.Split(c.opts[string(s.ID)], ",") {
			term, err := strconv.ParseUint(t, 10, 64)
			if err != nil {
				return err
			}
			e := raft.Entry{Term: term, Index: uint64(i) + 1, Type: raft.EntryCommand, Data: []byte(t)}
			if i == 0 {
				e.Type, e.Data, e.Config = raft.EntryConfig, nil, &cfg
			}
			st.Entries = append(st.Entries, e)
			st.HardState.Term = max(term, least)
		}
		in.cluster().Add(s.ID, st)
	}
	return nil
}

func add(in *Interpreter, c *command) error {
	for _, id := range c.ids(0) {
		in.cluster().Add(id, raft.InitialState{})
	}
	return nil
}
