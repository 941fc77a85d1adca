package study

import (
	"fmt"
	"slices"
	"strings"

	"concord/internal/setting"
	"concord/sim/virtual"
)

// Group names hosts, such as leader, even, a, n0-n9, or leader+follower.
type Group string

// Roles are the hosts that the words leader and follower stand for. They are fixed at time zero.
type Roles struct {
	Leader, Follower int
	// Current is the host that current-leader stands for, which the Player sets at each event. It is negative if nobody leads.
	Current int
}

const currentLeader = "current-leader"

var groups = map[string]func(host int, r Roles) bool{
	"leader":      func(host int, r Roles) bool { return host == r.Leader },
	currentLeader: func(host int, r Roles) bool { return host == r.Current },
	"follower":    func(host int, r Roles) bool { return host == r.Follower },
	"others":      func(host int, r Roles) bool { return host != r.Follower },
	"all":         func(int, Roles) bool { return true },
	"even":        func(host int, _ Roles) bool { return host%2 == 0 },
	"odd":         func(host int, _ Roles) bool { return host%2 == 1 },
}

func (g Group) parts() []string { return strings.Split(string(g), "+") }

// names tells whether the event has a word for hosts, at either end.
func (e Event) names(word string) bool {
	return slices.Contains(append(e.Who.parts(), e.To.parts()...), word)
}

// NamesFirstLeader tells whether the event is for the leader of time zero.
func (e Event) NamesFirstLeader() bool { return e.names("leader") }

// NamesCurrentLeader tells whether the event is for the leader of the moment at which it begins.
func (e Event) NamesCurrentLeader() bool { return e.names(currentLeader) }

func (g Group) checkNames() error {
	for _, part := range g.parts() {
		if _, _, ok := setting.Places(part); !ok && groups[part] == nil {
			return fmt.Errorf("%.20q names no hosts: write leader, current-leader, follower, others, all, even, odd, "+
				"a name such as a or n0, or a range such as n0-n9", part)
		}
	}
	return nil
}

// check reports a part that names a host or a role which the cluster lacks.
func (g Group) check(hosts int, roles bool) error {
	for _, part := range g.parts() {
		switch _, last, named := setting.Places(part); {
		case !roles && slices.Contains([]string{"leader", currentLeader, "follower", "others"}, part):
			return fmt.Errorf("there is no role %q here: write all, even, odd, or names such as n0-n1", part)
		case named && last >= hosts, hosts < 2 && (part == "follower" || part == "odd"):
			return fmt.Errorf("the cluster is too small for %s: its hosts are n0 to %s", part, setting.Numbered(hosts-1))
		}
	}
	return nil
}

// Hosts returns the group's members among so many hosts, in ascending order.
func (g Group) Hosts(hosts int, r Roles) (members []int) {
	for _, part := range g.parts() {
		first, last, named := setting.Places(part)
		if !named {
			first, last = 0, hosts
		}
		for host := first; host <= min(last, hosts-1); host++ {
			if named || groups[part] != nil && groups[part](host, r) {
				members = append(members, host)
			}
		}
	}
	slices.Sort(members)
	return slices.Compact(members)
}

func (g Group) set(hosts int, r Roles) virtual.Hosts {
	set := make(virtual.Hosts, hosts)
	for _, host := range g.Hosts(hosts, r) {
		set[host] = true
	}
	return set
}
