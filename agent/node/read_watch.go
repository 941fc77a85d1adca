package node

import (
	"maps"
	"slices"
	"time"

	"concord/agent/node/forward"
	"concord/agent/wire"
	"concord/catalog"
	"concord/internal/tick"
)

// watches are the blocking reads. Equal ones are one group, which is evaluated once for all of them.
//
// No change is missed. A group watches its topics before it is evaluated, and repeats the evaluation if a change comes
// meanwhile.
//
// Thousands may watch one key, and each asks again after each change. So the work for one waiter must not look at the
// others, and the Env answers them all in its own time.
type watches struct {
	s      *server
	index  catalog.Watches
	last   uint64
	keys   uint64            // index of the last change of any key, or a later one; 0: none since the start
	groups map[string]*group // by encoded query
	byID   map[uint64]*group
	tokens map[uint64]*waiter // of callers on this machine
	others map[*call]*waiter  // of other agents
	queue  tick.Queue[*waiter]
}

// group is all waiters for one query.
type group struct {
	id         uint64
	key        string
	query      catalog.Query
	copy       *catalog.ListVersion // that its agents have
	client     *catalog.Client      // who may see the answer
	also       []catalog.Topic      // that it watches because of the client's permissions
	waiters    []*waiter
	evaluating bool
	dirty      bool            // a topic was touched since the evaluation began
	answer     *catalog.Answer // of the last evaluation, nil after a change
	applied    uint64          // index of the state that was evaluated
	fresh      time.Duration   // server.fresh when the evaluation began
}

// waiter is one blocking read.
type waiter struct {
	call  *call
	group *group
	at    int // its place in group.waiters
	timer *tick.Item[*waiter]
	round bool // it waited before the present evaluation began, so that may answer it
	late  bool // its time is over: the next evaluation answers it, whatever the index
	// confirmed: leadership was confirmed for it just now, so its first evaluation needs no further round.
	confirmed bool
}

func newWatches(s *server) *watches {
	return &watches{s: s, groups: map[string]*group{}, byID: map[uint64]*group{}, tokens: map[uint64]*waiter{},
		others: map[*call]*waiter{}}
}

// add parks a blocking read whose consistency is established.
func (w *watches) add(c *call) {
	if c.Origin.Peer != "" && w.queue.Len() >= watchesPerRequest*w.s.n.cfg.MaxRequests {
		w.s.n.calls.Respond(c, busy())
		return
	}
	client, same := w.s.n.Client(c.Req), wire.Read{Query: c.Req.Read.Query, Copy: c.Req.Read.Copy}
	key := string(wire.AppendRequest(nil, &wire.Request{Read: &same, Token: token(client)}))
	g := w.groups[key]
	if g == nil {
		w.last++
		g = &group{id: w.last, key: key, query: same.Query, copy: same.Copy, client: client}
		w.groups[key], w.byID[g.id] = g, g
		w.index.Add(g.id, catalog.Topics(g.query))
		if client != nil { // without its permission a client must not wait any longer
			w.index.Add(g.id, catalog.Topics(&catalog.RightsQuery{Client: *client}))
		}
	}
	wt := &waiter{call: c, group: g, at: len(g.waiters), confirmed: true, late: c.BlockUntil <= w.s.n.now}
	g.waiters = append(g.waiters, wt)
	wt.timer = w.queue.Add(c.BlockUntil, wt)
	if c.Origin.Token != 0 {
		w.tokens[c.Origin.Token] = wt
	} else if c.Origin.Peer != "" {
		w.others[c] = wt
	}
	w.answer(g, wt)
}

// answer settles a waiter by the last evaluation if that still counts, and evaluates the group otherwise.
func (w *watches) answer(g *group, wt *waiter) {
	if g.answer != nil && !g.answer.Ends.IsZero() && !w.s.n.wallTime().Before(g.answer.Ends) {
		g.answer = nil // the token has expired since
	}
	if g.answer == nil {
		w.evaluate(g)
		return
	}
	w.settle(g, wt)
}

// token tells clients apart that may see different things. Without one, everything may be seen.
func token(c *catalog.Client) string {
	if c == nil {
		return ""
	}
	return "token " + c.Token + c.Prepared
}

func (w *watches) evaluate(g *group) {
	if g.evaluating {
		return
	}
	g.evaluating, g.dirty, g.fresh = true, false, w.s.fresh()
	for _, wt := range g.waiters {
		wt.round = true
	}
	id, reader := g.id, readerOf(g.waiters[0].call.Req)
	w.s.reads.ownTask(ReadTask{Query: g.query, Copy: g.copy, Client: g.client, Queue: ClientReads, For: reader},
		func(t *ReadTask) { w.evaluated(id, t) })
}

func (w *watches) evaluated(id uint64, t *ReadTask) {
	g := w.byID[id]
	if g == nil {
		return
	}
	g.evaluating = false
	if t.Response.Code != wire.OK {
		for _, wt := range slices.Clone(g.waiters) {
			w.drop(wt)
			w.s.n.calls.Respond(wt.call, t.Response)
		}
		return
	}
	g.answer, g.applied = t.Response.Answer, t.Response.Applied
	w.followKeys(g)
	if also := g.answer.Also; !slices.Equal(also, g.also) { // these topics may have been touched during the evaluation
		w.index.Add(g.id, also)
		g.also, g.dirty = also, true
	}
	w.settle(g, slices.Clone(g.waiters)...)
	if g.dirty {
		g.answer = nil
		if len(g.waiters) > 0 {
			w.evaluate(g)
		}
	}
}

// followKeys makes each change of a key wake those who wait for a list of keys that is empty, because it raises the
// index of such a list.
func (w *watches) followKeys(g *group) {
	if catalog.NoKeys(g.query, g.answer) {
		w.index.Add(g.id, []catalog.Topic{catalog.AllKeys})
		g.dirty = g.dirty || w.keys > g.applied
	}
}

// settle answers the waiters to which the group's answer is news.
func (w *watches) settle(g *group, waiters ...*waiter) {
	t := answerBatch{w: w, g: g}
	for _, wt := range waiters {
		if g.dirty && !wt.round {
			continue // it asked after a change that the answer may not show
		}
		wt.late = wt.late || ofOtherCluster(wt.call.Req.Read, g.answer)
		if g.answer.Index > wt.call.Req.Read.MinIndex || wt.late {
			t.add(wt)
		}
		wt.confirmed = false
	}
	if len(t.told) > 0 {
		w.s.n.env.Tell(t.told)
	}
}

// answerBatch answers waiters of a group at one moment. Those with the same consistency share a response.
type answerBatch struct {
	w         *watches
	g         *group
	responses map[wire.Consistency]*wire.Response
	told      []Told
	read      *ReadTask // see Told
}

// add answers a waiter. A quorum has confirmed the leader since the read arrived, so each later state is linearizable.
// But that may be minutes ago, so the leader asks again before it says that nothing has changed.
func (t *answerBatch) add(wt *waiter) {
	c, s := wt.call, t.w.s
	t.w.drop(wt)
	level := c.Req.Read.Consistency
	if level != wire.Stale && !wt.confirmed && t.g.answer.Index <= c.Req.Read.MinIndex {
		s.reads.readIndex(c, s.reads.run)
		return
	}
	resp, known := t.responses[level]
	if !known {
		resp = t.response(c)
		if t.responses == nil {
			t.responses = map[wire.Consistency]*wire.Response{}
		}
		t.responses[level] = resp
	}
	if c.Done != nil {
		c.Done(resp)
		return
	}
	s.n.calls.Delivered(c)
	if t.read == nil && c.Origin.Peer != "" {
		t.read = &ReadTask{Query: t.g.query, Copy: t.g.copy, Client: t.g.client}
	}
	t.told = append(t.told, Told{c.Origin, resp, t.read, c.Deadline})
}

// response is the answer for a call and all like it. If no topic was touched, it is also the answer of the present
// state. Otherwise it is as old as its evaluation, which may have waited for seconds at a busy server.
func (t *answerBatch) response(c *call) *wire.Response {
	s, g := t.w.s, t.g
	applied := g.applied
	if !g.dirty {
		applied = max(applied, s.catalogIndex())
	}
	resp := &wire.Response{Answer: g.answer, Applied: applied}
	if s.stamp(c, resp); g.dirty && resp.Consistency == wire.Stale {
		resp.LastContact = forward.AgeAt(s.n.now, g.fresh)
	}
	return resp
}

// drop removes a waiter, and its group if it was the last one. The last waiter of the list takes the free place.
func (w *watches) drop(wt *waiter) {
	w.queue.Remove(wt.timer)
	delete(w.tokens, wt.call.Origin.Token)
	delete(w.others, wt.call)
	g, last := wt.group, len(wt.group.waiters)-1
	g.waiters[wt.at] = g.waiters[last]
	g.waiters[wt.at].at = wt.at
	g.waiters[last] = nil
	g.waiters, wt.group = g.waiters[:last], nil
	if last == 0 {
		w.index.Remove(g.id)
		delete(w.groups, g.key)
		delete(w.byID, g.id)
	}
}

// touched wakes the groups that watch any of the topics.
func (w *watches) touched(topics []catalog.Topic) {
	if slices.ContainsFunc(topics, catalog.Topic.OfKeys) {
		w.keys = w.s.catalogIndex()
	}
	if len(topics) == 0 || len(w.byID) == 0 {
		return
	}
	for _, id := range w.index.Touched(topics) {
		w.wake(w.byID[id])
	}
}

// all wakes every group: the whole state was replaced.
func (w *watches) all() {
	w.keys = w.s.catalogIndex()
	for _, id := range slices.Sorted(maps.Keys(w.byID)) {
		w.wake(w.byID[id])
	}
}

func (w *watches) wake(g *group) {
	g.dirty, g.answer = true, nil
	w.evaluate(g)
}

// expire answers the waiters whose time is over, from the present state.
func (w *watches) expire() {
	for {
		wt, due := w.queue.Due(w.s.n.now)
		if !due {
			return
		}
		wt.late = true
		w.answer(wt.group, wt)
	}
}

// cancel forgets the waiter of a caller that is gone.
func (w *watches) cancel(token uint64) {
	if wt := w.tokens[token]; wt != nil {
		w.drop(wt)
	}
}

// cancelRelayed is the same for a call of another agent.
func (w *watches) cancelRelayed(c *call) {
	if wt := w.others[c]; wt != nil {
		w.drop(wt)
	}
}

// reroute sends the waiters that need the leader's answer to the next leader.
func (w *watches) reroute() {
	w.giveBack(func(c *call) bool { return c.Req.Read.Consistency != wire.Stale }, w.s.n.calls.Retry)
}

// giveBack returns some of the waiters to the forwarder.
func (w *watches) giveBack(which func(*call) bool, to func(*call)) {
	for _, id := range slices.Sorted(maps.Keys(w.byID)) {
		for _, wt := range slices.Clone(w.byID[id].waiters) {
			if which(wt.call) {
				w.drop(wt)
				to(wt.call)
			}
		}
	}
}
