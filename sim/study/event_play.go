package study

import (
	"cmp"
	"math"
	"slices"
	"time"

	"concord/sim/virtual"
)

// Stage is the cluster to which events happen. Its hosts are those of Net from 0 on.
type Stage struct {
	Time  *virtual.Timeline
	Net   *virtual.Network
	Hosts int
	Roles Roles
	// Leader returns the host that leads now, or -1. It is nil if the cluster has no roles.
	Leader func() int
	// Do carries out a crash, kill, restart, join or update, and tells whether it could. It is never asked to stop a host
	// that it has stopped, or to restart another one.
	Do func(v Verb, host int) (effect bool)
}

// Player carries out the events of one run.
type Player struct {
	stage  Stage
	events Events
	acts   []*act
	due    map[time.Duration][]step
	down   map[int]time.Duration // until when
	disks  []*act                // those in force, the latest last
}

// act is an event in one run.
type act struct {
	Event
	place int
	hosts []int
	links *virtual.Impairment
	// begun counts its occurrences, and missed those that found no host to act on.
	begun, missed int
	diskUsed      bool
	hitBefore     bool // the links of an earlier occurrence have changed a message's fate
	foundNoLeader bool
	hitDeposed    bool // it has meant the leader of time zero while another host led
}

// step is the beginning or the end of an act. Those of one time run by their order: first the ends, and then the
// beginnings as the user wrote them.
type step struct {
	order int
	run   func()
}

// Play takes the present for time zero. It carries out the events of that time, and schedules the others.
func (all Events) Play(on Stage) *Player {
	p := &Player{stage: on, events: all, due: map[time.Duration][]step{}, down: map[int]time.Duration{}}
	for i, e := range all {
		a := &act{Event: e, place: i}
		a.cast(on.Hosts, on.Roles)
		p.acts = append(p.acts, a)
		if e.At == 0 {
			p.begin(a)
		} else {
			p.after(e.At, step{i, func() { p.begin(a) }})
		}
	}
	return p
}

// cast finds the hosts and the links of an act.
func (a *act) cast(hosts int, r Roles) {
	if a.hosts = a.Who.Hosts(hosts, r); verbs[a.Verb].links {
		a.hitBefore = a.hitBefore || a.links != nil && a.links.Hit
		a.links = &virtual.Impairment{From: a.Who.set(hosts, r), To: a.peers().set(hosts, r), OneWay: a.OneWay,
			Cut: a.Verb == Cut, Delay: a.Time.Span, LossPPM: a.Loss.ppm()}
	}
}

// followLeader is called as an act begins. An occurrence has ended before the next one begins, so it keeps its hosts.
func (p *Player) followLeader(a *act) {
	if p.stage.Leader == nil {
		return
	}
	roles := p.stage.Roles
	if roles.Current = p.stage.Leader(); a.NamesCurrentLeader() {
		if a.cast(p.stage.Hosts, roles); roles.Current < 0 {
			a.foundNoLeader = true
		}
	}
	if a.NamesFirstLeader() && a.Verb != Restart && roles.Current >= 0 && roles.Current != roles.Leader {
		a.hitDeposed = true
	}
}

func (p *Player) after(d time.Duration, s step) {
	at := p.stage.Time.Now() + d
	if p.due[at] = append(p.due[at], s); len(p.due[at]) > 1 {
		return
	}
	p.stage.Time.At(at, "event", virtual.NoHost, func() {
		slices.SortStableFunc(p.due[at], func(a, b step) int { return cmp.Compare(a.order, b.order) })
		for _, s := range p.due[at] {
			s.run()
		}
		delete(p.due, at)
	})
}

func (p *Player) begin(a *act) {
	a.begun++
	p.followLeader(a)
	if end := p.apply(a); a.For > 0 {
		p.after(a.For, step{-1, end})
	}
	if a.Every > 0 {
		p.after(a.Every, step{a.place, func() { p.begin(a) }})
	}
}

func (p *Player) apply(a *act) (end func()) {
	if a.links != nil {
		return p.stage.Net.Impair(a.links)
	}
	if a.Verb == Disk {
		p.disks = append(p.disks, a)
		return func() { p.disks = slices.DeleteFunc(p.disks, func(other *act) bool { return other == a }) }
	}
	effect := false
	for _, host := range a.hosts {
		effect = p.do(a.Verb, host, a.For) || effect
	}
	if !effect {
		a.missed++
	}
	return func() {
		for _, host := range a.hosts {
			if p.down[host] == p.stage.Time.Now() {
				p.do(Restart, host, 0)
			}
		}
	}
}

// do keeps a host down until the last of its crashes has ended, or until a restart.
func (p *Player) do(v Verb, host int, lasts time.Duration) (effect bool) {
	until, isDown := p.down[host]
	switch v {
	case Restart:
		delete(p.down, host)
		return isDown && p.stage.Do(v, host)
	case Crash, Kill:
		end := time.Duration(math.MaxInt64)
		if lasts > 0 {
			end = p.stage.Time.Now() + lasts
		}
		if effect = end > until && (isDown || p.stage.Do(v, host)); effect {
			p.down[host] = end
		}
		return effect
	}
	return !isDown && p.stage.Do(v, host)
}

// Disk returns the time of an operation that a host's disk begins now. Before time zero, p is nil.
func (p *Player) Disk(host int, usual Span) Span {
	if p == nil {
		return usual
	}
	for _, a := range slices.Backward(p.disks) {
		if slices.Contains(a.hosts, host) {
			a.diskUsed = a.diskUsed || a.Time != usual || len(p.disks) > 1
			return a.Time
		}
	}
	return usual
}

// Report adds the events to the result of a run that has ended, and warns of those without effect.
func (p *Player) Report(r *Result) {
	r.Marks = p.events
	for _, a := range p.acts {
		if a.hitDeposed {
			r.Warn("In the event '%v', leader meant the leader of time zero, but another host led by then. "+
				"Write current-leader for the leader of the moment.", a.Event)
		}
		if flaw := a.flaw(); flaw != "" {
			r.Warn("The event '%v' %s.", a.Event, flaw)
		}
	}
}

func (a *act) flaw() string {
	state := cmp.Or(map[Verb]string{Restart: "down", Join: "able to join"}[a.Verb], "running")
	switch {
	case a.begun == 0:
		return "had no effect: the run had ended"
	case a.foundNoLeader:
		return "began while nobody led, so current-leader named no host"
	case a.links != nil && !a.links.Hit && !a.hitBefore:
		return "had no effect: it changed the fate of no message"
	case a.Verb == Disk && !a.diskUsed:
		return "had no effect: it changed no operation of a disk"
	case a.missed == a.begun:
		return "had no effect: none of its hosts was " + state
	case a.missed > 0:
		return "sometimes had no effect: none of its hosts was " + state
	case a.Every > 0 && a.begun == 1:
		return "did not repeat: the run had ended"
	}
	return ""
}
