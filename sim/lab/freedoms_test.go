package lab

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/protocol"
	"concord/store/files"
	"concord/transport"
)

const allFaults = Membership<<1 - 1

// queued is a register on one node. It is correct, unless it assumes something that no host promises.
type queued struct {
	env     *protocol.Env
	assumes string
	Value   string
	Written time.Duration
	calls   []*protocol.Call
	due     time.Duration
}

func startQueued(assumes string) protocol.Protocol {
	return func(env *protocol.Env) (protocol.Node, error) {
		n := &queued{env: env, assumes: assumes, Written: -1}
		err := env.Load(n)
		if assumes != "timers survive a restart" || n.Value == "" {
			n.tick()
		}
		if p, _ := files.Read(env.Files, env.Dir+"/value"); assumes == "writes are durable without a sync" {
			n.Value = string(p)
		}
		return n, err
	}
}

func (n *queued) tick() {
	n.due = n.env.Now() + 50*time.Millisecond
	n.env.SetTimer(50 * time.Millisecond)
}

func (n *queued) OnMessage(protocol.Addr, []byte) {}

func (n *queued) OnRequest(c *protocol.Call) {
	switch n.assumes {
	case "timers are on time", "timers survive a restart", "each input has a Flush of its own":
		n.calls = append(n.calls, c)
	case "background work ends in order": // so a write needs no wait
		if n.env.Background(func() {}, func() { c.Respond(n.carryOut(c)) }); c.Request != "read" {
			c.Respond("ok")
		}
	case "calls have no deadline": // so nobody has noticed that this refusal comes too late
		if response := n.carryOut(c); c.Deadline == 0 {
			c.Respond(response)
		}
		c.Refuse(errors.New("there is too little time"))
	default:
		c.Respond(n.carryOut(c))
	}
}

func (n *queued) OnTimer() {
	if n.assumes == "timers are on time" && n.env.Now() > n.due+time.Millisecond { // it must be outdated
		return
	}
	for _, c := range n.calls {
		c.Respond(n.carryOut(c))
	}
	n.calls = nil
	n.tick()
}

func (n *queued) Flush() {
	if n.assumes == "each input has a Flush of its own" && len(n.calls) > 0 {
		response := n.carryOut(n.calls[0])
		for _, c := range n.calls {
			c.Respond(response)
		}
		n.calls = nil
	}
}

func (n *queued) carryOut(c *protocol.Call) string {
	value, writes := strings.CutPrefix(c.Request.(string), "write ")
	switch now := n.env.Now(); {
	case !writes:
		return n.Value
	case n.assumes == "the clock survives a restart" && now < n.Written:
	case n.assumes == "time passes between two inputs" && now == n.Written:
	case n.assumes == "writes are durable without a sync":
		n.Value = value
		if f, err := n.env.Files.Create(n.env.Dir + "/value"); err == nil {
			_, _ = f.Write([]byte(value)) // a failure is a crash
		}
	default:
		n.Value, n.Written = value, now
		n.env.Save(n)
	}
	return "ok"
}

// piped is a register at the last node. The first node takes all requests, and acknowledges a write as it sends it.
// That is correct if each message arrives once, in order and unchanged.
type piped struct {
	env     *protocol.Env
	assumes string
	value   string
	reads   []*protocol.Call
	buffer  []byte
}

func startPiped(assumes string) protocol.Protocol {
	return func(env *protocol.Env) (protocol.Node, error) { return &piped{env: env, assumes: assumes}, nil }
}

func (n *piped) OnTimer() {}

func (n *piped) OnRequest(c *protocol.Call) {
	to, lane := n.env.Peers[len(n.env.Peers)-1], transport.Ordinary
	switch {
	case n.env.Self != n.env.Peers[0]:
		c.Refuse(errors.New("ask the first node"))
	case c.Request == "read":
		n.env.Send(to, n.encode(fmt.Sprint("read ", len(n.reads))))
		n.reads = append(n.reads, c)
	default:
		if n.assumes == "lanes keep their order" {
			lane = transport.Urgent
		}
		n.env.SendOn(lane, to, n.encode(c.Request.(string)))
		c.Respond("ok")
	}
}

func (n *piped) encode(text string) []byte {
	if n.assumes != "Send copies its message" {
		n.buffer = nil
	}
	n.buffer = fmt.Appendf(n.buffer[:0], "%-9s", text)
	return n.buffer
}

func (n *piped) OnMessage(from protocol.Addr, message []byte) {
	switch words := append(strings.Fields(string(message)), ""); words[0] {
	case "write":
		n.value = words[1]
	case "read":
		n.env.Send(from, fmt.Appendln(nil, "value", words[1], n.value))
	default:
		i, _ := strconv.Atoi(words[1])
		n.reads[i].Respond(words[2])
	}
}

// leasing is a register at the first node, which lets the second read under a lease. A write waits for the lease's end.
type leasing struct {
	env     *protocol.Env
	assumes string
	value   string
	until   time.Duration // of the own lease, or of the last that it has granted
	writes  []*protocol.Call
}

const leaseTime = time.Second

func startLeasing(assumes string) protocol.Protocol {
	return func(env *protocol.Env) (protocol.Node, error) {
		env.SetTimer(0)
		return &leasing{env: env, assumes: assumes}, nil
	}
}

func (n *leasing) grants() bool { return n.env.Self == n.env.Peers[0] }

func (n *leasing) OnRequest(c *protocol.Call) {
	switch {
	case c.Request == "read" && (n.grants() || n.env.Now() < n.until):
		c.Respond(n.value)
	case c.Request != "read" && n.grants():
		n.writes = append(n.writes, c)
		n.env.SetTimer(n.until - n.env.Now())
	default:
		c.Refuse(errors.New("ask the first node"))
	}
}

func (n *leasing) OnTimer() {
	if !n.grants() {
		n.env.Send(n.env.Peers[0], fmt.Append(nil, "ask ", int64(n.env.Now())))
		n.env.SetTimer(leaseTime / 4)
		return
	}
	for _, c := range n.writes {
		n.value = strings.TrimPrefix(c.Request.(string), "write ")
		c.Respond("ok")
	}
	n.writes = nil
}

func (n *leasing) OnMessage(from protocol.Addr, message []byte) {
	var kind, value string
	var asked, granted time.Duration
	switch _, _ = fmt.Sscan(string(message), &kind, &asked, &granted, &value); {
	case kind == "ask" && len(n.writes) == 0:
		n.until = n.env.Now() + leaseTime
		n.env.Send(from, fmt.Appendln(nil, "grant", int64(asked), int64(n.env.Now()), n.value))
	case kind == "ask":
	case n.assumes == "clocks agree":
		n.value, n.until = value, granted+leaseTime*9/10
	case n.assumes == "clocks have one speed":
		n.value, n.until = value, asked+leaseTime
	default:
		n.value, n.until = value, asked+leaseTime*9/10
	}
}

// systemWith returns a register's system that has only some faults.
func systemWith(start protocol.Protocol, nodes int, faults Faults) *System {
	s := Protocol(start, Register)
	s.Nodes, s.Without = nodes, allFaults&^faults
	return s
}

// With -v, this prints the first seed that finds each protocol.
func TestEachFreedomOfAHostIsUsed(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		assumes string
		start   func(assumes string) protocol.Protocol
		nodes   int
		faults  Faults // that the freedom needs
		says    string
	}{
		{"clocks agree", startLeasing, 2, 0, "each clock begins anywhere"},
		{"clocks have one speed", startLeasing, 2, 0, "set System.DriftPercent"},
		{"the clock survives a restart", startQueued, 1, Crashes, "also after a restart"},
		{"time passes between two inputs", startQueued, 1, 0, ""},
		{"timers are on time", startQueued, 1, 0, "inputs wait"},
		{"timers survive a restart", startQueued, 1, Crashes, ""},
		{"each input has a Flush of its own", startQueued, 1, 0, "handled together"},
		{"calls have no deadline", startQueued, 1, 0, "refused"},
		{"background work ends in order", startQueued, 1, 0, ""},
		{"writes are durable without a sync", startQueued, 1, Crashes, "power"},
		{"messages arrive", startPiped, 2, Loss, "are lost"},
		{"messages arrive once", startPiped, 2, Duplication, "are duplicated"},
		{"messages keep their order", startPiped, 2, Reordering, "are overtaken"},
		{"its own messages arrive", startPiped, 1, Loss, "lost, also those that a node sends to itself"},
		{"its own messages arrive once", startPiped, 1, Duplication, "are duplicated"},
		{"its own messages keep their order", startPiped, 1, Reordering, "are overtaken"},
		{"lanes keep their order", startPiped, 2, 0, ""},
		{"Send copies its message", startPiped, 2, 0, ""},
	} {
		t.Run(c.assumes, func(t *testing.T) {
			t.Parallel()
			run := firstFailure(t, systemWith(c.start(c.assumes), c.nodes, c.faults))
			t.Logf("seed %d violates %s", run.Seed, run.Violation.Property)
			require.Contains(t, run.Shrink().String(), c.says)
			// The protocol must pass without its assumption. A pipe always has the assumptions about messages.
			statsOf(t, systemWith(c.start(""), c.nodes, c.faults&Crashes), max(20, run.Seed))
		})
	}
}

func TestAProtocolDeclaresTheDriftThatItAssumes(t *testing.T) {
	t.Parallel()
	s := systemWith(startLeasing("clocks have one speed"), 2, 0)
	seed := firstFailure(t, s).Seed
	s.DriftPercent = None
	statsOf(t, s, max(100, seed))

	s = systemWith(startLeasing(""), 2, 0) // its margin is 10 %
	s.DriftPercent = 20
	require.Contains(t, firstFailure(t, s).Shrink().String(), "up to 20 % fast or slow")
}

// hasty is a durable machine that takes one Read for the first bytes of its snapshot.
type hasty struct{ tally }

func (m *hasty) Restore(r io.Reader) error {
	head := make([]byte, 3)
	_, _ = r.Read(head)
	return m.tally.Restore(io.MultiReader(strings.NewReader(string(head)), r))
}

// inPlace empties its file before it reads the snapshot.
type inPlace struct{ tally }

func (m *inPlace) Restore(r io.Reader) error {
	return errors.Join(os.WriteFile(m.path, nil, 0o600), m.tally.Restore(r))
}

func TestEachFreedomOfARestoreIsUsed(t *testing.T) {
	t.Parallel()
	open := new(atomic.Int64)
	short := Machine(func() *hasty { return &hasty{tally{open: open}} }, Operations[*hasty]{
		"add": func(c Client[*hasty]) (any, error) { return c.Replica.Apply(c, nil) }})
	cut := Machine(func() *inPlace { return &inPlace{tally{open: open}} }, Operations[*inPlace]{
		"add": func(c Client[*inPlace]) (any, error) { return c.Replica.Apply(c, nil) }})
	for want, s := range map[string]*System{"Restore failed": short, "in the middle of a Restore, Open failed": cut} {
		s.Without = allFaults
		run := firstFailure(t, s)
		t.Logf("seed %d: %v", run.Seed, run.Violation)
		require.ErrorContains(t, run.Violation, want)
	}
}

func TestABusyHostGetsNoMoreOpenRequests(t *testing.T) {
	t.Parallel()
	s := systemWith(startQueued("timers survive a restart"), 1, 0) // it responds in batches
	s.Requests = 300
	s.Invariant = func(nodes []Node) error {
		ended := func(c *protocol.Call) bool { return !c.Waiting(nil) }
		if n, up := nodes[0].State.(*queued); up && len(slices.DeleteFunc(slices.Clone(n.calls), ended)) > maxConcurrent {
			return fmt.Errorf("%d requests are open", len(n.calls))
		}
		return nil
	}
	statsOf(t, s, 30)
}
