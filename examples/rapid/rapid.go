// Package rapid is the cut detection of Rapid (Suresh et al., USENIX ATC 2018, sections 4.1 and 4.2). Each member has an
// observer in each of K rings. An observer whose probes fail alerts all members. A member removes the subjects that have H
// alerts, all at once, as soon as no other subject has between L and H.
//
// It lacks the paper's consensus on the cut and its joins. So a member that misses alerts keeps its old view, and a removed
// member never returns.
package rapid

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"math/bits"
	"slices"
	"strconv"
	"time"

	"concord/prng"
	"concord/protocol"
)

// Config has the settings.
type Config struct {
	Rings          int           `about:"observers of each member: K"`
	High           int           `about:"alerts that make a subject stable: H"`
	Low            int           `about:"alerts from which a subject holds up a cut: L"`
	ProbeInterval  time.Duration `about:"time between two probes of a subject, and the time that an ack may take"`
	ReinforceAfter time.Duration `about:"all observers of a subject send alerts once it has held up a cut for so long"`
	Stagger        bool          `about:"members probe at different moments; off: each gets the alerts in a random order of its own"`
}

// Defaults has the paper's K, H and L.
var Defaults = Config{Rings: 10, High: 9, Low: 3, ProbeInterval: time.Second, ReinforceAfter: 10 * time.Second, Stagger: true}

// Measures has the conflicts of the paper's figure 11.
var Measures = []protocol.Measure{{Name: "partial-cuts", Unit: "%", About: "rapid: members that needed more than one cut"}}

// An edge is faulty once 40 % of its last ten probes have failed (section 6).
const window, tolerated = 10, 3

// ring has each member's neighbors, by the members' places in Env.Peers.
type ring struct{ next, previous []int }

// edge leads to a subject. failures has a bit for each of the last probes.
type edge struct {
	subject          int
	failures         uint
	pending, alerted bool
}

// report has a bit for each ring whose observer has sent an alert about a subject.
type report struct {
	rings uint64
	since time.Duration // when it reached L
}

type node struct {
	Config
	env     *protocol.Env
	self    int
	places  map[protocol.Addr]int
	rings   []ring
	edges   []edge
	reports map[int]report
	removed map[int]bool
	cuts    int
}

// Start is a protocol.Protocol.
func (c Config) Start(env *protocol.Env) (protocol.Node, error) {
	if c.Low < 1 || c.Low > c.High || c.High > c.Rings || c.Rings > 64 || c.ProbeInterval <= 0 {
		return nil, errors.New("rapid needs 1 <= low <= high <= rings <= 64, and a positive probe-interval")
	}
	n := &node{Config: c, env: env, edges: make([]edge, c.Rings), reports: map[int]report{}, removed: map[int]bool{}}
	n.places = protocol.Common(env, "places", func(*prng.Rand) map[protocol.Addr]int {
		places := map[protocol.Addr]int{}
		for i, peer := range env.Peers {
			places[peer] = i
		}
		return places
	})
	n.rings = protocol.Common(env, "rings", func(rng *prng.Rand) (rings []ring) {
		for range c.Rings {
			rings = append(rings, newRing(len(env.Peers), rng))
		}
		return rings
	})
	n.self = n.places[env.Self]
	if env.SetTimer(0); c.Stagger {
		env.SetTimer(env.Rand.Duration(0, c.ProbeInterval))
	}
	return n, nil
}

// newRing inserts each member after a random earlier member.
func newRing(members int, rng *prng.Rand) ring {
	r := ring{make([]int, members), make([]int, members)}
	for i := 1; i < members; i++ {
		before := rng.IntN(i)
		after := r.next[before]
		r.next[before], r.previous[i], r.next[i], r.previous[after] = i, before, after, i
	}
	return r
}

// neighbor follows a ring to the first member that is not removed.
func (n *node) neighbor(of int, direction []int) int {
	i := direction[of]
	for n.removed[i] && i != of {
		i = direction[i]
	}
	return i
}

func (n *node) OnRequest(c *protocol.Call) { c.Refuse(errors.New("rapid only detects failures")) }

func (n *node) OnTimer() {
	if n.removed[n.self] {
		return
	}
	for k := range n.edges {
		e := &n.edges[k]
		if subject := n.neighbor(n.self, n.rings[k].next); subject != e.subject {
			*e = edge{subject: subject}
		}
		if e.failures = e.failures << 1 % (1 << window); e.pending {
			e.failures++
		}
		r := n.reports[e.subject]
		stuck := n.counts(r) && n.env.Now() >= r.since+n.ReinforceAfter && n.tally(e.subject) < n.High
		if !e.alerted && (stuck || bits.OnesCount(e.failures) > tolerated) {
			e.alerted = true
			alert := fmt.Appendf(nil, "alert %c%d", k, e.subject)
			for _, peer := range n.env.Peers {
				n.env.Send(peer, alert)
			}
		}
		e.pending = true
		n.env.Send(n.env.Peers[e.subject], append([]byte("probe "), byte(k)))
	}
	n.env.SetTimer(n.ProbeInterval)
}

// OnMessage takes a type, a space, the ring as one byte, and in an alert the subject.
func (n *node) OnMessage(from protocol.Addr, message []byte) {
	kind, rest, _ := bytes.Cut(message, []byte(" "))
	sender, known := n.places[from]
	if !known || n.removed[sender] || n.removed[n.self] || len(rest) == 0 || int(rest[0]) >= n.Rings {
		return
	}
	switch k := rest[0]; string(kind) {
	case "probe":
		n.env.Send(from, append([]byte("ack "), k))
	case "ack":
		n.edges[k].pending = n.edges[k].pending && n.edges[k].subject != sender
	case "alert":
		if subject, err := strconv.Atoi(string(rest[1:])); err == nil && uint(subject) < uint(len(n.places)) && !n.removed[subject] {
			n.onAlert(subject, k)
		}
	}
}

func (n *node) counts(r report) bool { return bits.OnesCount64(r.rings) >= n.Low }

// tally adds an implicit alert for each observer that has L alerts itself.
func (n *node) tally(subject int) int {
	rings := n.reports[subject].rings
	for k, r := range n.rings {
		if n.counts(n.reports[n.neighbor(subject, r.previous)]) {
			rings |= 1 << k
		}
	}
	return bits.OnesCount64(rings)
}

func (n *node) onAlert(subject int, ring byte) {
	r := n.reports[subject]
	if !n.counts(r) {
		r.since = n.env.Now()
	}
	r.rings |= 1 << ring
	if n.reports[subject] = r; !n.counts(r) {
		return
	}
	cut := slices.DeleteFunc(slices.Sorted(maps.Keys(n.reports)), func(s int) bool { return !n.counts(n.reports[s]) })
	if slices.ContainsFunc(cut, func(s int) bool { return n.tally(s) < n.High }) {
		return
	}
	for _, s := range cut {
		n.removed[s] = true
		delete(n.reports, s)
		n.env.Believe(n.env.Peers[s], protocol.Failed)
	}
	if n.cuts++; n.cuts == 2 {
		n.env.Measure("partial-cuts", 100/float64(len(n.env.Peers)))
	}
}
