package virtual

import (
	"slices"
	"time"
)

// Hosts is a set of hosts, by their numbers from 0 on.
type Hosts []bool

// Has tells whether a host is in the set.
func (s Hosts) Has(host int) bool { return host >= 0 && host < len(s) && s[host] }

// Impairment is a fault of all links between two sets of hosts. Its cost does not grow with the number of links.
type Impairment struct {
	From, To Hosts
	// OneWay spares the links from To to From.
	OneWay bool

	Cut bool
	// Delay is added to the latency.
	Delay Span
	// LossPPM of a million packets are lost.
	LossPPM uint64

	// Hit is set by the network once the fault has blocked, delayed or lost a packet that no other one has blocked.
	Hit bool
}

func (i *Impairment) covers(l Link) bool {
	return l.From != l.To && (i.From.Has(l.From) && i.To.Has(l.To) || !i.OneWay && i.From.Has(l.To) && i.To.Has(l.From))
}

// Impair begins a fault. Where several cover a link, their delays add up, and each draws its own losses.
func (n *Network) Impair(i *Impairment) (undo func()) {
	n.impairments = append(n.impairments, i)
	return func() {
		n.impairments = slices.DeleteFunc(n.impairments, func(other *Impairment) bool { return other == i })
	}
}

// Severed tells whether an Impairment cuts a link. IsCut includes that.
func (n *Network) Severed(l Link) bool {
	for _, i := range n.impairments {
		if i.Cut && i.covers(l) {
			i.Hit = true
			return true
		}
	}
	return false
}

// addedDelay draws the time that faults add to the latency of a link.
func (n *Network) addedDelay(l Link) time.Duration {
	d := n.slow[l]
	for _, i := range n.impairments {
		if i.Delay.Max > 0 && i.covers(l) {
			d, i.Hit = d+i.Delay.Draw(n.rng), i.Hit || !n.Severed(l)
		}
	}
	return d
}

// addedLoss draws whether a packet falls to an Impairment.
func (n *Network) addedLoss(l Link) bool {
	for _, i := range n.impairments {
		if i.LossPPM > 0 && i.covers(l) && n.rng.Chance(i.LossPPM, 1e6) {
			i.Hit = i.Hit || !n.Severed(l)
			return true
		}
	}
	return false
}
