package route

import (
	"maps"
	"slices"
	"time"

	"concord/internal/tick"
	"concord/transport"
)

// Prober finds the servers that have failed in gossip, but still respond to requests: a firewall may close only the
// gossip port. Such a server counts as live while its last probe has succeeded. No request waits for the others.
//
// All agents would probe a dead server for days. So probes begin only while a datacenter has no server that is above
// suspicion, or a request to one has failed. They begin with the suspicion, so that the result precedes the failure.
type Prober struct {
	servers []*probed
	trouble map[string]time.Duration // by datacenter: until when a failed request is a reason for probes
	next    time.Duration
}

type probed struct {
	Server
	suspect  bool
	responds bool
	at       time.Duration // of the next probe; tick.Never: one is under way; 0: there was none
}

// reprobeInterval is the pause between two probes of a server.
const reprobeInterval = 5 * time.Second

// NewProber knows no server yet.
func NewProber() *Prober { return &Prober{trouble: map[string]time.Duration{}, next: tick.Never} }

func (p *Prober) find(s Server) *probed {
	for _, k := range p.servers {
		if k.ID == s.ID && k.Addr == s.Addr && k.Cluster == s.Cluster {
			return k
		}
	}
	return nil
}

// Update takes over the servers that have not left. Suspect must follow.
func (p *Prober) Update(servers []Server) {
	next := make([]*probed, len(servers))
	for i, s := range servers {
		next[i] = &probed{Server: s}
		if k := p.find(s); k != nil {
			next[i].responds, next[i].at = k.responds, k.at
		}
	}
	p.servers = next
}

// Suspect notes which of the live servers gossip suspects.
func (p *Prober) Suspect(isSuspect func(name string) bool) {
	for _, s := range p.servers {
		if s.suspect = s.Live && isSuspect(s.Name); s.trusted() {
			s.responds, s.at = false, 0
		}
	}
	p.plan()
}

func (s *probed) trusted() bool { return s.Live && !s.suspect }

// Servers lists the servers. Those that respond to probes are live.
func (p *Prober) Servers() (all []Server) {
	for _, s := range p.servers {
		usable := s.Server
		usable.Live = s.Live || s.responds
		all = append(all, usable)
	}
	return all
}

// AnyAlive tells whether a server has not failed in gossip.
func (p *Prober) AnyAlive() bool {
	return slices.ContainsFunc(p.servers, func(s *probed) bool { return s.Live })
}

// Failed notes that a request to a server has failed.
func (p *Prober) Failed(now time.Duration, a transport.Addr) {
	for _, s := range p.servers {
		if s.Addr == a && s.trusted() {
			p.trouble[s.Datacenter] = now + avoidFor
			p.plan()
		}
	}
}

// wanted tells whether to probe a server. A silent one is left alone while requests still go to its address: the
// failure of a probe would leave the outcome of a write unknown.
func (p *Prober) wanted(s *probed) bool {
	has := func(so func(*probed) bool) bool { return slices.ContainsFunc(p.servers, so) }
	switch _, trouble := p.trouble[s.Datacenter]; {
	case s.trusted():
		return false
	case s.responds:
		return true
	case s.Live && s.at != 0, !s.Live && has(func(o *probed) bool { return o.Live && o.Addr == s.Addr }):
		return false
	default:
		return trouble || !has(func(o *probed) bool { return o.trusted() && o.Datacenter == s.Datacenter })
	}
}

func (p *Prober) plan() {
	p.next = tick.Never
	for _, s := range p.servers {
		if p.wanted(s) {
			p.next = min(p.next, s.at)
		}
	}
}

// NextDeadline is when Due is to be called. It may be in the past.
func (p *Prober) NextDeadline() time.Duration { return p.next }

// Due returns the servers to probe now. Each probe must end with Probed.
func (p *Prober) Due(now time.Duration) (due []Server) {
	if now < p.next {
		return nil
	}
	maps.DeleteFunc(p.trouble, func(_ string, until time.Duration) bool { return until <= now })
	for _, s := range p.servers {
		if s.at <= now && p.wanted(s) {
			s.at, due = tick.Never, append(due, s.Server)
		}
	}
	p.plan()
	return due
}

// Probed takes the result of a probe, and tells whether that changes Servers.
func (p *Prober) Probed(now time.Duration, server Server, responds bool) (changed bool) {
	s := p.find(server)
	if s == nil || s.trusted() {
		return false
	}
	changed = !s.Live && s.responds != responds
	s.responds, s.at = responds, now+reprobeInterval
	p.plan()
	return changed
}
