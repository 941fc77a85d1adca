package gossipstudy

import (
	"net/netip"
	"strconv"

	"concord/internal/setting"
	"concord/protocol"
	"concord/sim/pool"
	"concord/sim/study/ownnode"
	"concord/swim"
)

// ownKind has the members of a user's protocol. An update is a broadcast.
type ownKind struct {
	r     *run
	group *ownnode.Group
	nodes []*ownNode
	// places has the host of each address. A member returns to its address when it restarts.
	places map[netip.AddrPort]int
	// first is the view with which each member starts: the founders are alive.
	first view
	// broadcasts has the news of each ID, which is nil if that broadcast is not measured.
	broadcasts map[string]*news
	strayID    bool
}

func newOwnKind(r *run) *ownKind {
	k := &ownKind{r: r, group: ownnode.NewGroup(r.Members, setting.Numbered, r.w, &r.Network, r.traffic.tally),
		places: map[netip.AddrPort]int{}, first: view{states: make([]swim.State, r.Members)}, broadcasts: map[string]*news{}}
	for i, h := range r.w.Hosts {
		n := &ownNode{k: k, h: h, addr: h.Addr()}
		n.node = k.group.NewNode(i, n)
		k.nodes, k.places[n.addr] = append(k.nodes, n), i
	}
	return k
}

func (k *ownKind) found(hosts []*pool.Host) {
	for _, h := range hosts {
		k.first.states[h.Index()] = swim.StateAlive
	}
	k.first.size = len(hosts)
	for _, h := range hosts {
		k.start(h)
	}
}

func (k *ownKind) start(h *pool.Host) {
	if k.r.err != nil {
		return
	}
	n := k.nodes[h.Index()]
	if err := n.start(); err != nil {
		k.r.fail(err)
		return
	}
	for _, seed := range h.Seeds {
		n.request("join "+string(k.group.Addr(seed.Index())), ignored{})
	}
	n.node.Flush()
}

func (k *ownKind) update(h *pool.Host, _ int, n *news) {
	if k.r.err != nil {
		return
	}
	id, origin := strconv.Itoa(1+len(k.broadcasts)), k.nodes[h.Index()]
	k.broadcasts[id] = n
	origin.request("broadcast "+id, k)
	origin.node.Flush()
}

// Finish takes the response to a broadcast.
func (k *ownKind) Finish(_ any, err error) {
	if err != nil {
		k.r.Warn("%s has refused to broadcast an update: %v", k.r.Protocol, err)
	}
}

// ignored takes the response to a join. A protocol whose members are fixed may well refuse that request.
type ignored struct{}

func (ignored) Finish(any, error) {}

func (k *ownKind) deliver(h *pool.Host, id string) {
	switch n, known := k.broadcasts[id]; {
	case n != nil:
		n.reach(h, k.r.w.Now())
	case !known && !k.strayID:
		k.strayID = true
		k.r.Warn("%s has delivered %.40q, which is not the ID of a request 'broadcast ID', and does not count.", k.r.Protocol, id)
	}
}

// states are the beliefs in the words of SWIM.
var states = [...]swim.State{protocol.Alive: swim.StateAlive, protocol.Suspect: swim.StateSuspect, protocol.Failed: swim.StateDead}

// unjoined is the state of a member that a node has given up before it joined. That is neither a mistake nor a detection.
const unjoined = swim.StateLeft

// believe lets no suspicion add a member to a view.
func (k *ownKind) believe(n *ownNode, about *pool.Host, state swim.State) {
	before := n.view.states[about.Index()]
	joinsLater := k.r.members[about.Index()].absent && about.Life() == 0
	if state == swim.StateDead && (joinsLater || before == unjoined) {
		state = unjoined
	}
	if state == before || about == n.h || (before == 0 || before == unjoined) && state == swim.StateSuspect {
		return
	}
	n.view.set(about.Index(), state)
	if failure := k.r.members[about.Index()].failure; failure != nil {
		failure.believe(n.h, state, k.r.w.Now())
	}
	if state == swim.StateDead {
		k.r.failed(n.h, about)
	}
	k.r.w.Note("belief", uint64(n.h.Index()), uint64(about.Index()), uint64(state))
}

func (k *ownKind) state(h, about *pool.Host) swim.State {
	return k.nodes[h.Index()].view.states[about.Index()]
}

func (k *ownKind) viewSize(h *pool.Host) int { return k.nodes[h.Index()].view.size }

func (*ownKind) typeOf(message []byte) string { return ownnode.TypeOf(message) }

// sumUp adds the beliefs to the hash, because they may differ in runs with the same messages.
func (k *ownKind) sumUp() {
	k.r.Hash += "-" + k.r.w.Timeline.Hash()
	if err := k.group.Err(); err != nil {
		k.r.fail(err)
	}
}
