package replica

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"concord/raft"
)

// The operator of the pool is careless, but avoids what the documentation warns of. Each such place says "Excluded",
// with the assumption of docs/fault-model.md that it keeps.

// act does one thing to a team's cluster.
func (p *pool) act(team int) {
	c := p.clusters[team]
	hosts, members := p.hostsOf(c, false), p.hostsOf(c, true)
	if c.founding = c.founding && len(members) < len(hosts); c.founding {
		return // Excluded (one founding): first servers without a name lose no disk until all have joined.
	}
	if len(members) == 0 {
		p.form(team)
		return
	}
	h, at := pick(p.rng, hosts), pick(p.rng, members)
	switch n := p.rng.IntN(40); {
	case p.patient && len(hosts) < 3:
		p.join(at)
	case p.patient && p.rng.Chance(7, 8):
	case n < 1 || n < 20 && !p.canElect(c):
		at.recover()
	case n < 2:
		p.form(team)
	case n < 3:
		p.move(members...)
	case n < 6:
		p.move(at)
	case n < 9:
		at.remove(string(h.address))
	case n < 12:
		at.client(at.backup)
	case n < 14:
		at.client(func(_ *poolClient, r *Replica) { _ = r.Transfer(context.Background(), string(h.address)) })
	case n < 16:
		p.removeDead(at)
	case n < 23 && len(members) > 2 || len(hosts) > 3:
		h.lose()
	default:
		p.join(at)
	}
}

// alike tells whether names cannot tell the two teams apart.
func (p *pool) alike() bool { return p.clusters[0].name == p.clusters[1].name }

// free returns the addresses that a team may take, in a random order.
func (p *pool) free(team int) []addr {
	free := slices.DeleteFunc(slices.Clone(poolAddresses), func(a addr) bool {
		return slices.ContainsFunc(p.hosts, func(h *poolHost) bool {
			// Excluded (the right first contact): a server would join the other cluster at one of its Peers.
			return h.address == a || p.alike() && h.cluster.team != team && !h.joined && slices.Contains(h.peers, a)
		})
	})
	p.rng.Shuffle(len(free), func(i, j int) { free[i], free[j] = free[j], free[i] })
	return free
}

func (p *pool) add(c *poolCluster, address addr, peers []addr) *poolHost {
	h := &poolHost{pool: p, cluster: c, peers: peers, kind: p.rng.IntN(machineKinds), disk: newPoolDisk(),
		born: p.time.Now()}
	p.hosts = append(p.hosts, h)
	h.take(address)
	return h
}

func (h *poolHost) take(address addr) {
	h.time.Logf("team %d puts a server at %s, from %q, with the Peers %v", h.cluster.team, address, h.address, h.peers)
	h.former, h.address, h.taken[h.cluster.team][address] = append(h.former, h.address), address, true
	h.removable = h.removable || h.time.Now() < h.removing[h.cluster.team][address]
	for _, other := range h.hosts {
		if other == h {
			continue
		}
		// The cluster cannot tell a server that has moved in silence from one that has lost its disk.
		other.removable = other.removable || !h.joined && other.cluster == h.cluster && slices.Contains(other.former, address)
		if s := other.server; s != nil && other.joined && len(s.directory.at(s.applied.Meta.Config, address)) > 0 {
			h.countIf(other.cluster.team != h.cluster.team, "a server at the address of the other cluster's member")
			h.countIf(other.cluster == h.cluster && h.joined, "Move to a member's address")
		}
	}
}

func (h *poolHost) lose() {
	h.time.Logf("%s loses its disk", h.address)
	h.gone = true
	h.stop()
	h.hosts = slices.DeleteFunc(h.hosts, func(other *poolHost) bool { return other == h })
}

// replace stops all servers of a team, and returns its next cluster. Some old servers will come back.
func (p *pool) replace(team int, survivor *poolHost) *poolCluster {
	old := p.clusters[team]
	for _, h := range slices.Clone(p.hosts) {
		if h.cluster.team == team {
			if h.stop(); h != survivor && (!h.joined || h.cluster.replaced || p.rng.Chance(1, 2)) {
				h.lose()
			}
		}
	}
	old.replaced, p.clusters[team] = true, &poolCluster{name: old.name, team: team, founders: old.founders}
	return p.clusters[team]
}

func (p *pool) form(team int) {
	c, free := p.replace(team, nil), p.free(team)
	first := slices.Sorted(slices.Values(free[:min(len(free), 1+p.rng.IntN(3))]))
	if len(first) == 0 || c.name == "" && p.founders[fmt.Sprint(first)] {
		return // Excluded (the right first contact): two clusters without a name have the same first servers.
	}
	invited := slices.ContainsFunc(first, func(a addr) bool { return p.time.Now() < p.inviting[1-team][a] })
	if c.name == "" && p.alike() && invited && p.hasHad(1-team, first) {
		// Excluded (the right first contact): Add is called for another cluster's server, whose Peers were members and may
		// be cut off.
		return
	}
	c.founders, p.founders[fmt.Sprint(first)] = first, true
	if c.founding = c.name == "" && p.rng.Chance(1, 2); c.founding {
		p.count("forming without a name")
		for _, address := range first {
			p.add(c, address, first).start()
		}
		return
	}
	h, backup := p.add(c, first[0], first), p.backups[team]
	if len(first) == 1 && p.rng.Chance(1, 2) {
		h.peers = nil
	}
	c.log = slices.Clip(backup.log)
	h.countIf(backup.file != nil, "Form from a backup")
	h.offline(formCall, func(f *folder) error {
		if backup.file == nil {
			return f.form(nil)
		}
		return f.form(bytes.NewReader(backup.file))
	})
	h.start()
}

// offline repeats a call until it has succeeded. After each failure it tries whether the folder starts.
func (h *poolHost) offline(name string, call func(*folder) error) {
	h.time.Logf("%s at %s", name, h.address)
	h.count(name)
	h.joined = true
	for {
		env, cfg := h.prepare()
		h.machine.unchecked = true
		err := withFolder(env, cfg, call)
		if h.exited(); err == nil || errors.Is(err, fs.ErrExist) {
			return
		}
		h.check(errors.Is(err, errInjected), "%s fails only at a fault: %v", name, err)
		h.count("failure in " + name)
		env, cfg = h.prepare()
		node, err := cfg.Protocol()(env)
		if s, ok := node.(*server); ok {
			if s.cluster() != "" && s.cluster() == h.cluster.id {
				h.check(s.self.ID == h.server.self.ID, "an unfinished %s does not start", name)
				h.checkState(h.machine.state)
			}
			_ = s.Close() // the disk may have failed
		} else {
			h.check(errors.Is(err, errInjected) || slices.ContainsFunc([]string{"repeat it", "call Move", "Nonvoter set"},
				func(advice string) bool { return strings.Contains(err.Error(), advice) }), "a folder starts again: %v", err)
		}
		h.exited()
	}
}

func (h *poolHost) recover() {
	next := h.replace(h.cluster.team, h)
	if free := h.free(next.team); len(free) > 0 && h.rng.Chance(1, 2) {
		h.count("Recover at a new address")
		h.take(free[0])
	}
	h.countIf(h.nonvoter, "Recover from a nonvoter")
	h.nonvoter = false
	h.offline(recoverCall, h.checkedRecover)
	h.cluster, next.log, h.former, h.removable = next, slices.Clip(h.machine.state), nil, false
	h.start()
}

// move stops the servers, and gives each the next free address.
func (p *pool) move(hosts ...*poolHost) {
	p.countIf(len(hosts) > 2, "Move of all servers")
	for _, h := range hosts {
		h.stop()
	}
	for _, h := range hosts {
		if free := p.free(h.cluster.team); len(free) > 0 {
			h.take(free[0])
			h.offline("Move", (*folder).move)
		}
	}
	for _, h := range hosts {
		h.peers = addressesOf(p.hostsOf(h.cluster, true))
	}
}

// join starts a server with an empty folder. Its Peers are none, a member, the first servers, or any addresses.
func (p *pool) join(at *poolHost) {
	c := at.cluster
	free := p.free(c.team)
	if len(free) == 0 {
		pick(p.rng, p.hosts).loseIfReplaced()
		return
	}
	some := slices.DeleteFunc(slices.Clone(poolAddresses), func(addr) bool { return p.rng.Chance(1, 2) })
	address, peers := free[0], pick(p.rng, [][]addr{nil, {at.address}, {at.address}, c.founders, some})
	if c.name == "" && len(peers) > 0 && peers[len(peers)-1] == address {
		// Excluded (one founding): all Peers of a server without a name have lost their disks. Here the last never has.
		return
	}
	if p.alike() && p.leadsAstray(c, address, peers) {
		return
	}
	h := p.add(c, address, peers)
	h.nonvoter = p.rng.Chance(1, 6) && !slices.Contains(peers, address)
	if h.start(); p.rng.Chance(2, 3) {
		at.invite(address)
	}
}

// leadsAstray tells whether a new server without a name may join the other team by its own Config.
// Excluded (the right first contact).
func (p *pool) leadsAstray(c *poolCluster, address addr, peers []addr) bool {
	if p.time.Now() < p.inviting[1-c.team][address] && (len(peers) == 0 || p.hasHad(1-c.team, peers)) {
		return true
	}
	return p.founders[fmt.Sprint(peers)] && !slices.Equal(peers, c.founders) ||
		slices.ContainsFunc(peers, func(peer addr) bool { return p.at(peer) != nil && p.at(peer).cluster.team != c.team })
}

// hasHad tells whether a team has ever had a server at one of some addresses.
func (p *pool) hasHad(team int, addresses []addr) bool {
	return slices.ContainsFunc(addresses, func(a addr) bool { return p.taken[team][a] })
}

func (h *poolHost) loseIfReplaced() {
	if h.cluster.replaced {
		h.lose()
	}
}

func (h *poolHost) invite(address addr) {
	h.inviting[h.cluster.team][address] = h.time.Now() + (longestCall+2*longestDelay)*h.unit
	h.client(func(_ *poolClient, r *Replica) { h.countIf(r.Add(context.Background(), string(address)) == nil, "Add") })
}

// remove takes an ID or an address. The cluster may still know a server by an address that it has left.
func (h *poolHost) remove(server string) {
	h.removing[h.cluster.team][addr(server)] = h.time.Now() + longestCall*h.unit
	for _, other := range h.hostsOf(h.cluster, false) {
		other.removable = other.removable || other.address == addr(server) || slices.Contains(other.former, addr(server))
	}
	h.client(func(_ *poolClient, r *Replica) { h.countIf(r.Remove(context.Background(), server) == nil, "Remove") })
}

// removeDead removes the members whose disks are lost.
func (p *pool) removeDead(at *poolHost) {
	if at.endpoint != nil {
		for _, member := range at.server.applied.Meta.Config.Servers {
			if p.withID(member.ID) == nil {
				at.remove(string(member.ID))
			}
		}
	}
}

// canElect tells whether the disks that are left let some voter win an election.
func (p *pool) canElect(c *poolCluster) bool {
	return slices.ContainsFunc(p.hostsOf(c, true), func(h *poolHost) bool {
		if h.server == nil {
			return true
		}
		candidate, votes := h.server.raft.Status(), 0
		for _, member := range candidate.Config.Servers {
			if voter := p.withID(member.ID); voter != nil && member.Suffrage == raft.Voter {
				st := voter.server.raft.Status()
				if st.LastTerm < candidate.LastTerm || st.LastTerm == candidate.LastTerm && st.LastIndex <= candidate.LastIndex {
					votes++
				}
			}
		}
		return candidate.Config.HasVoter(candidate.ID) && 2*votes > candidate.Config.Voters()
	})
}

// mend follows the advice of the errors after the faults have ended. It returns what is still wrong with a cluster.
func (p *pool) mend(c *poolCluster) (wrong string) {
	hosts, members := p.hostsOf(c, false), p.hostsOf(c, true)
	switch {
	case slices.ContainsFunc(hosts, func(h *poolHost) bool { return h.endpoint == nil }):
		return "a server is down"
	case c.founding && len(members) < len(hosts):
		h, why := hosts[0], hosts[0].server.whyCallsWait()
		if len(members) == 0 && strings.Contains(why, "call Form") { // a cluster that is gone has sent to all of them
			h.stop()
			h.offline(formCall, func(f *folder) error { return f.form(nil) })
		}
		return "the first servers wait: " + why
	case len(members) == 0:
		return ""
	case !p.canElect(c):
		pick(p.rng, members).recover()
		return "it has lost its quorum"
	}
	at := pick(p.rng, members)
	p.removeDead(at)
	var voters, nonvoters []string
	for _, address := range addressesOf(hosts) {
		if p.at(address).nonvoter {
			nonvoters = append(nonvoters, string(address))
		} else {
			voters = append(voters, string(address))
		}
	}
	for _, h := range hosts {
		st := h.server.status()
		if st.Leader == "" || !slices.Equal(st.Voters, voters) || !slices.Equal(st.Nonvoters, nonvoters) {
			wrong += fmt.Sprintf("%s has %v and %v, not %v and %v: %.60s; ", h.address, st.Voters, st.Nonvoters, voters,
				nonvoters, h.server.whyCallsWait())
		}
		switch peers := addressesOf(members); {
		case st.Leader != "":
		case !h.joined && (c.name != "" || len(h.peers) == 0):
			at.invite(h.address)
		case slices.ContainsFunc(peers, func(a addr) bool { return a != h.address && !slices.Contains(h.peers, a) }):
			h.stop()
			h.peers = peers
		}
	}
	return wrong
}
