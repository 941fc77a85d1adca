package swim

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/swim/internal/guard"
)

// guardian is a member whose connection to one ward a script controls.
type guardian struct {
	*Node
	now time.Duration
	of  Update // the ward
}

// do plays a word of a script.
func (g *guardian) do(word string) {
	w := g.guards.ring.At(g.of.Addr)
	switch word {
	case "answers": // to what was sent over the connection
		g.HandleStream(g.now, Packet{Addr: g.of.Addr, Message: Message{Type: MsgAck, Seq: w.Seq, From: g.of.Name}})
	case "pong": // by a datagram
		g.HandlePacket(g.now, Packet{Addr: g.of.Addr, Message: Message{Type: MsgAck, Seq: w.Seq, From: g.of.Name}})
	case "refuses":
		g.StreamRefused(g.now, g.of.Addr)
	case "fails":
		g.StreamFailed(g.now, g.of.Addr)
	case "refutes":
		heard(g.Node, g.now, aliveClaim(5, 2))
	case "replaced": // by a node with the same incarnation, which another member suspects
		u := g.of
		u.State, u.ID, u.From = StateSuspect, u.ID+"-successor", nodeName(6)
		heard(g.Node, g.now, u)
	case "second":
		g.now += guard.RestartTime * 11 / 10
		g.Tick(g.now)
	case "news": // is copied onto the connection, and the ward answers what it is asked
		g.Output()
		g.net.fallback.inARow = poolMisses
		g.net.sendClaim(g.of.Addr, g.members.self.claim)
		g.net.fallback.inARow = 0
		g.Tick(g.now)
		if slices.ContainsFunc(g.Output().Streams, func(p Packet) bool { return p.Addr == g.of.Addr && p.Message.Type == MsgPing }) {
			g.do("answers")
		}
	case "unanswered-news":
		g.net.copyToStream(Packet{Addr: g.of.Addr, Message: Message{Type: MsgGossip}})
	case "minute":
		g.now += guard.PingEvery
		g.Tick(g.now)
	default: // a witness
		refused := !strings.HasPrefix(word, "old-")
		m := Message{Type: MsgNack, Seq: w.Seq, From: strings.TrimPrefix(word, "old-"), Refused: refused}
		g.HandlePacket(g.now, Packet{Addr: address(6), Message: m})
	}
}

// What proves that a ward is dead, and what does not.
func TestProofOfDeath(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		script string
		want   State
		why    string
	}{
		{"answers refuses second refuses n00006 n00007", StateDead, "its machine refuses everybody for a second"},
		{"answers refuses second n00006 n00007 refuses", StateDead, "in any order"},
		{"answers fails refuses second refuses n00006 n00007", StateDead, "the process was ending when the guard connected again"},
		{"answers refuses", StateSuspect, "it may start again"},
		{"answers refuses refuses n00006 n00007", StateSuspect, "no second has passed"},
		{"answers refuses second n00006 n00007", StateSuspect, "it may have started again: the guard was refused only once"},
		{"answers refuses second refuses n00006", StateSuspect, "one witness is not enough"},
		{"answers refuses second refuses n00006 n00006", StateSuspect, "a witness counts once"},
		{"answers refuses second refuses n00006 n00005", StateSuspect, "the ward is no witness"},
		{"answers refuses second refuses n00006 n00099", StateSuspect, "a stranger is no witness"},
		{"answers refuses second refuses old-n00006 old-n00007", StateSuspect, "members of earlier releases say only that they got no answer"},
		{"answers refuses second pong refuses n00006 n00007", StateSuspect, "it answers by another way"},
		{"answers refuses refutes second refuses n00006 n00007", StateAlive, "it has refuted"},
		{"answers refuses replaced second refuses n00006 n00007", StateSuspect, "the evidence is against its predecessor"},
		{"answers refuses second fails n00006 n00007", StateSuspect, "the machine went as well"},
		{"answers refuses second fails refuses n00006 n00007", StateDead, "the transport did not try again at once"},
		{"refuses second refuses n00006 n00007", StateAlive, "there was no connection: a firewall may refuse it"},
		{"answers minute refuses second refuses n00006 n00007", StateAlive, "the guard had used the connection: a firewall may have ended it"},
		{"answers news refuses second refuses n00006 n00007", StateDead, "the connection was alive after the news"},
		{"answers unanswered-news refuses second refuses n00006 n00007", StateAlive, "a firewall may have ended it at the news"},
	} {
		n := unjudged(solo(t, Config{}))
		heard(n, 0, aliveClaim(5, 1), aliveClaim(6, 1), aliveClaim(7, 1))
		g := &guardian{Node: n, of: aliveClaim(5, 1)}
		n.timers.Clear(timerProbe)
		g.now = 3 * n.cfg.ProbeInterval // by then it has connected to its wards
		n.Tick(g.now)
		for _, word := range strings.Fields(c.script) {
			n.timers.Clear(timerProbe) // its own probes would suspect the silent members in the meantime
			g.do(word)
		}
		m, _ := n.Member(g.of.Name)
		require.Equal(t, c.want.String(), m.State.String(), "%s: %s", c.script, c.why)
	}
}

// Each member of a pool has as many guards as wards, and they change with the members.
func TestGuards(t *testing.T) {
	t.Parallel()
	w := newNetwork(t, 221)
	w.cluster(40, Config{})
	w.run(20 * time.Second)
	guarded := func() map[string]int {
		of := map[string]int{}
		for _, p := range w.peers {
			for i := range p.guards.ring.Wards {
				if p.up {
					of[p.guards.ring.Wards[i].Name]++
				}
			}
		}
		return of
	}
	for _, p := range w.peers {
		require.Equal(t, guard.MaxWards, guarded()[p.name], p.name)
	}
	w.crash(w.peers[3])
	w.crash(w.peers[8])
	w.until(time.Minute, "dead", w.agree(StateDead))
	w.run(2 * time.Second)
	for _, p := range w.peers {
		want := guard.MaxWards
		if !p.up {
			want = 0
		}
		require.Equal(t, want, guarded()[p.name], p.name)
	}
}

// askWitness asks the node whether the machine of a member refuses it.
func askWitness(n *Node, seq uint64, target, at int) {
	m := Message{Type: MsgPingReq, Seq: seq, Target: nodeName(target), Addr: address(at), Refused: true}
	n.HandlePacket(0, Packet{Addr: address(2), Message: m})
}

// A witness connects only to the address of the member in question. Strangers could look for open ports otherwise.
func TestWitnessConnectsToMembersOnly(t *testing.T) {
	t.Parallel()
	n := solo(t, Config{})
	heard(n, 0, aliveClaim(5, 1), claimOf(6, StateDead, 1))
	for i, c := range []struct {
		target, at int
		connects   bool
	}{{5, 5, true}, {5, 7, false}, {7, 7, false}, {6, 6, false}} {
		n.Output()
		askWitness(n, 9, c.target, c.at)
		require.Equal(t, c.connects, len(n.Output().Streams) == 1, i)
	}
	n.StreamRefused(0, address(5))
	n.StreamRefused(0, address(5))
	says := Message{Type: MsgNack, Seq: 9, From: "self", Refused: true}
	out := n.Output()
	require.Len(t, out.Packets, 1, "it answers once")
	require.Equal(t, says, out.Packets[0].Message)
	says.Seq++
	askWitness(n, says.Seq, 5, 5)
	out = n.Output()
	require.Empty(t, out.Streams, "it was refused just now")
	require.Equal(t, says, out.Packets[1].Message)
}
