package identity

import (
	"cmp"
	"slices"
)

type state uint8

const (
	member   state = iota // an agent without data: a client agent, or a server without a log
	doubting              // it has met another cluster, and polls its own servers
	holder                // a server with data
	yielding              // it has met a successor, and polls the other servers
	fenced                // it has stopped for good
)

type event uint8

const (
	met    event = iota // a server of another cluster
	told                // a member of another cluster, to which an operator sends this agent
	led                 // a server of its own cluster has a leader
	polled              // its servers have had the time to respond
)

// table says what each state does with each event. An empty cell ignores it.
var table = [fenced + 1][polled + 1]func(*Agent, *Other){
	member:   {met: (*Agent).doubt, told: (*Agent).obey},
	doubting: {told: (*Agent).obey, led: (*Agent).stay, polled: (*Agent).followIfLost},
	holder:   {met: (*Agent).doubt},
	yielding: {met: (*Agent).stayIfLed, led: (*Agent).stay, polled: (*Agent).stopIfLost},
	fenced:   {},
}

func (a *Agent) step(e event, o *Other) {
	if handle := table[a.state][e]; handle != nil {
		handle(a, o)
	}
}

// doubt begins to poll. An agent without data also does so for a stranger, to learn whether that is a neighbour.
func (a *Agent) doubt(o *Other) {
	switch kin := a.kinship(o) != stranger; {
	case a.state == holder && kin:
		a.state = yielding
	case a.state == member && (kin || !slices.Contains(a.Neighbours, o.Cluster)):
		a.state = doubting
	default:
		return
	}
	a.doubted = a.now
	a.poll()
}

func (a *Agent) poll() {
	if a.stayIfLed(nil); a.state == holder {
		return
	}
	a.pollAt = a.now + AskTimeout
	for _, s := range a.host.Servers() {
		if s.Name != a.Name {
			a.host.Ask(s)
		}
	}
}

func (a *Agent) stayIfLed(*Other) {
	if a.state == yielding && a.host.Leaderless() == 0 {
		a.stay(nil)
	}
}

// stay notes that the other clusters run beside this one. An election or a restart must not end it later.
func (a *Agent) stay(*Other) {
	for _, o := range a.Others(a.now) {
		if o.Via.IsValid() && o.Cluster.Named() && a.now-o.at <= recheckInterval {
			a.Neighbours = remember(a.Neighbours, o.Cluster)
		}
	}
	a.settle()
	a.save()
}

func (a *Agent) settle() {
	if a.pollAt = never; a.HasData() {
		a.state = holder
	} else {
		a.state = member
	}
}

// followIfLost moves the agent if its cluster has been lost for long enough, or the other one has taken the addresses
// of all its servers. Otherwise it polls again, as long as it has somewhere to go.
func (a *Agent) followIfLost(*Other) {
	silent := a.now - max(min(a.doubted, a.alone), a.responded)
	gone := a.now-max(a.alone, a.responded) >= AskTimeout
	waits := false
	for _, o := range a.Others(a.now) {
		switch k := a.kinship(&o); {
		case k == successor && (gone || silent >= briefOutage || a.now-a.doubted >= Patience):
			a.move(&o, "its cluster was recovered")
			return
		case k == heir && (silent >= Patience || silent >= AskTimeout && a.respondsAtAll(o.Cluster, a.Addresses)):
			a.move(&o, "its cluster has no live server, and the other one replaces it")
			return
		case k != stranger:
			waits = true
		}
	}
	if !waits {
		a.settle()
		return
	}
	a.poll()
}

// stopIfLost fences the server, unless it or the servers that respond may only be in an election.
func (a *Agent) stopIfLost(*Other) {
	i := slices.IndexFunc(a.others, func(o Other) bool { return a.kinship(&o) == successor })
	switch {
	case i < 0:
		a.settle()
	case !a.Abstains(), a.responded >= a.doubted && a.now-a.doubted < Patience:
		a.poll()
	default:
		a.fence(&a.others[i])
	}
}

func (a *Agent) fence(by *Other) {
	a.state, a.ReplacedBy, a.recheckAt = fenced, by.Cluster, never
	a.save()
	a.host.Stop(&ReplacedError{a.Cluster, by.Cluster}, by.Server)
}

// Doubts tells whether the agent is polling its servers.
func (a *Agent) Doubts() bool { return a.pollAt != never }

// Abstains tells whether this server must stay out of Raft. Lost servers that return together would otherwise elect a
// leader while they poll each other.
func (a *Agent) Abstains() bool { return a.state >= yielding && a.host.Leaderless() >= Patience }

func (a *Agent) obey(o *Other) {
	a.Origins = nil
	a.move(o, "an operator has sent it there")
}

// move makes the agent a member of the cluster of another one.
func (a *Agent) move(o *Other, why string) {
	from, origins, at := a.Pool, a.Origins, cmp.Or(o.Via, o.Gossip)
	a.settle()
	a.host.Expel(at) // what it was before
	if a.Server || o.ID == "" {
		a.SetPool(o.Cluster) // a server gets its cluster with its log, and a client agent from a server
	} else {
		a.SetCluster(o.Cluster)
	}
	a.Origins, a.Left, a.Servers, a.Neighbours, a.alone = origins, false, nil, nil, a.now
	a.Seeds, a.Digest, a.Addresses = slices.Clone(a.Named), digestOf(a.RetryJoin), nil // so that it does not move back
	if o.ID != "" {
		a.Servers = []string{o.Name}
	}
	a.save()
	a.host.Moved(from, o.Server, why)
	a.host.Contact(at) // it has refused this agent, and told nothing but its own claim
}
