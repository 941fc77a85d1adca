package lab

import (
	"math/bits"
	"slices"
	"strconv"
	"strings"
	"time"

	lin "concord/linearizability"
	"concord/prng"
	"concord/protocol"
	"concord/replica"
	"concord/sim/explore"
	"concord/sim/trace"
	"concord/transport"
)

// view is a machine's part of the history.
type view struct {
	history
	past   []func(*actor)
	raft   *trace.Status // nil: it runs no server of a Machine
	number int           // equal for equal views; 0: not looked up yet
}

// response ends a request.
type response struct {
	number  int
	records []record
}

// actor runs a process in the explorer. Its background work is done before the next input.
type actor struct {
	process
	life      int
	now, wake time.Duration
	served    uint64 // the requests that it has seen, because the explorer may duplicate one
	sent      []explore.Message
	remembers bool
	past      []func(*actor) // its inputs, see remember

	_ *replica.Request // lets the explorer know its fields in any search
}

func (a *actor) Command(line string) []explore.Message {
	a.remember(func(a *actor) { a.Command(line) })
	switch verb := firstWord(line); {
	case verb == "timer" && a.wake != protocol.Never:
		a.now, a.wake = a.wake, protocol.Never
		a.inputs(a.node.OnTimer)
	case verb == "crash":
		a.Stop(errNodeDown)
		a.end()
		a.disk.crash(nil)
		fallthrough
	case verb == "start":
		a.life++
		a.wake = protocol.Never
		a.start(a, prng.New(uint64(a.life)).Fork(string(a.env.Self)), prng.New(0))
	}
	return a.output()
}

func (a *actor) Receive(m explore.Message) []explore.Message {
	a.remember(func(a *actor) { a.Receive(m) })
	switch body := m.Body.(type) {
	case string:
		a.inputs(func() { a.node.OnMessage(protocol.Addr(m.From), []byte(body)) })
	case request:
		if a.served>>body.number&1 == 0 {
			a.served |= 1 << body.number
			a.inputs(func() { a.begin(body, func() time.Duration { return 0 }, a.subject.perform) })
		}
	}
	return a.output()
}

func (a *actor) output() []explore.Message {
	if a.failure != nil {
		panic(violated("stopped", "%s has stopped: %v", a.env.Self, a.failure))
	}
	for _, c := range a.finished {
		a.send(clientsName, "response", response{c.number, c.records})
	}
	sent := a.sent
	a.sent, a.finished = nil, nil
	return sent
}

func (a *actor) send(to, kind string, body any) {
	a.sent = append(a.sent, explore.Message{From: string(a.env.Self), To: to, Type: kind, Body: body})
}

func (a *actor) View() any {
	v := &view{history: history{applied: slices.Clone(a.applied)}, past: a.past}
	if a.machine != nil {
		v.raft = a.state()
	}
	return v
}

// Close ends the coroutines of the clients.
func (a *actor) Close() error {
	a.end()
	return nil
}

func (a *actor) Now() time.Duration { return a.now }

func (a *actor) SetTimer(after time.Duration) {
	if a.wake = protocol.Never; after < farAway {
		a.wake = a.now + max(after, 0)
	}
}

func (a *actor) SendOn(_ transport.Lane, to protocol.Addr, message []byte) {
	if a.alive() && slices.Contains(a.env.Peers, to) {
		a.send(string(to), "message", string(message))
	}
}

func (a *actor) Background(work, done func()) { a.queue = append(a.queue, work, done) }

// clients makes the requests. For each it keeps only which others had ended before it began, so that histories that
// differ in nothing else are one state.
type clients struct {
	scripts [][]int // the numbers of each client's requests that have not begun
	waiting []int   // for each client its request under way; -1: none
	all     []clientRequest
	ended   uint64
}

type clientRequest struct {
	request
	begun   bool
	after   uint64
	records []record
}

func newClients(scripts [][]Request) *clients {
	c := &clients{scripts: make([][]int, len(scripts)), waiting: slices.Repeat([]int{-1}, len(scripts))}
	for i, script := range scripts {
		for _, r := range script {
			n := len(c.all)
			c.scripts[i] = append(c.scripts[i], n)
			c.all = append(c.all, clientRequest{request: request{number: n, node: int(r.At[0] - 'a'), text: r.Text,
				seed: r.Seed}})
		}
	}
	return c
}

func (c *clients) Command(line string) []explore.Message {
	i, err := strconv.Atoi(strings.TrimPrefix(line, "next "+clientsName+" "))
	if err != nil || c.waiting[i] >= 0 || len(c.scripts[i]) == 0 {
		return nil
	}
	c.waiting[i], c.scripts[i] = c.scripts[i][0], c.scripts[i][1:]
	r := &c.all[c.waiting[i]]
	r.begun, r.after = true, c.ended
	return []explore.Message{{From: clientsName, To: string(nameOf(r.node)), Type: "request", Body: r.request}}
}

func (c *clients) Receive(m explore.Message) []explore.Message {
	r := m.Body.(response)
	if i := slices.Index(c.waiting, r.number); i >= 0 {
		c.waiting[i], c.all[r.number].records = -1, r.records
		c.ended |= 1 << r.number
	}
	return nil
}

// View gives the requests times that agree with their order.
func (c *clients) View() any {
	var h history
	step := func(ended uint64) time.Duration { return time.Duration(bits.OnesCount64(ended)) * time.Second }
	for _, r := range c.all {
		end := step(c.ended) + time.Second
		for _, later := range c.all {
			if later.after>>r.number&1 == 1 {
				end = min(end, step(later.after))
			}
		}
		records := r.records
		if r.begun && c.ended>>r.number&1 == 0 {
			records = []record{{request: r.request, input: r.text, outcome: lin.Unknown}}
		}
		for _, op := range records {
			op.call, op.ret = step(r.after)+time.Second/2, end
			h.records = append(h.records, op)
		}
	}
	return &view{history: h}
}
