package sim

import (
	"fmt"
	"time"

	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/acl"
	"concord/internal/prng"
)

// listsSuite tests the copies of lists that client agents keep. It runs beside most other suites.
//
// Promise: a result that a client agent makes from a copy and its changes equals the whole list of a server.
//
// Workloads: clients read nine lists through client agents, in all modes and with tokens whose rules change. A writer
// changes the lists.
//
// Faults: none of its own. The preset has restores, rebuilt clusters and servers of the last release.
//
// Checks: whenever a server reads a list, the checker also reads it whole from the store, past all caches. By "copies",
// each result at an agent must equal one of these whole lists, byte for byte, with its index and epoch, for the same
// token.
var listsSuite = &suite{
	key:     "lists",
	guest:   true,
	needs:   []string{"agents"},
	refuses: []string{"clusters"},
}

// followingLists is the preset in which client agents keep copies of lists. Of four seeds in a row, one has an upgrade,
// and one has a second datacenter and rebuilds the first.
func followingLists(seed uint64) Options {
	r := prng.New(seed).Fork("options/lists")
	o := base("lists", seed, r)
	switch seed % 4 {
	case 0:
		o = restoring(seed)
	case 3:
		o = upgrading(seed)
	default:
		o.Servers, o.Restores, o.Faults.LossPercent, o.Faults.ReorderPercent = 3, true, r.Uint64N(4), r.Uint64N(20)
		for _, kind := range []string{"crash", "crash-leader", "power-loss", "partition", "pause", "restore", "wipe"} {
			o.Faults.Every[kind] = r.Duration(6*second, 20*second)
		}
		o.Faults.Every["save"] = 3 * second
	}
	o.Preset, o.Lists, o.ACLs, o.Agents, o.Clients, o.Think = "lists", true, seed%5 != 0, 2, 1, second
	return o
}

// listSecrets are those of tokens that share a policy, whose rules change.
var listSecrets = []string{"60000000-0000-4000-8000-000000000001", "60000000-0000-4000-8000-000000000002"}

const listPolicy = "60000000-0000-4000-8000-000000000000"

// followersOfList is how many clients read each list. So the reads of one agent overlap.
const followersOfList = 3

func followedLists() []catalog.Query {
	name := editedServices[0]
	return []catalog.Query{&catalog.KVListQuery{Prefix: editedPrefix}, &catalog.KVKeysQuery{Prefix: editedKeys[1]},
		&catalog.KVKeysQuery{Prefix: editedPrefix, Separator: "/"}, &catalog.HealthServiceQuery{Service: name},
		&catalog.HealthServiceQuery{Service: editedServices[1], PassingOnly: true},
		&catalog.HealthServiceQuery{Service: name, Tags: editedTags[:1], NodeMeta: map[string]string{"rack": editedTags[0]}},
		&catalog.HealthServiceQuery{Service: name, Mesh: true}, &catalog.HealthServiceQuery{Service: name, Ingress: true},
		&catalog.HealthServiceQuery{Service: catalog.KindProxy, Merged: true}}
}

var listUsers = workload{"lists", makeListUsers}

func makeListUsers(w *World) []actor {
	if !w.Options.Lists {
		return nil
	}
	w.hooks.onRead.add((*Host).noteWholeList)
	if w != w.worlds[0] {
		return nil
	}
	writer := &listWriter{}
	writer.loop = w.newLoop("list writer", "list writer", 10*ms, 80*ms, writer.next)
	all := []actor{writer}
	for i, q := range followedLists() {
		for k := range followersOfList {
			x := &listFollower{query: q, at: w, agent: i}
			if other := w.other(); k == 0 && other != nil && other.Options.Agents > 0 {
				x.at = other
			}
			x.loop = w.newLoop("follower", fmt.Sprint("follower-", i, "-", k), 0, 400*ms, x.next)
			all = append(all, x)
		}
	}
	return all
}

// listWriter changes the followed lists, and who may see which part of them.
type listWriter struct{ editor }

func (x *listWriter) next() {
	if x.w.nemesis.over {
		return
	}
	x.count++
	cmd := pick(x.rng, x.register, x.register, x.register, x.register, x.deregister, x.key, x.key, x.key, x.entry)()
	if x.w.Options.ACLs && x.rng.Chance(1, 8) {
		cmd = x.permission()
	}
	if catalog.Prepare(cmd) == nil {
		x.w.askAny(x.rng, commandBy(managementSecret, cmd), func(*wire.Response) {})
	}
	x.later()
}

// permission creates a token, which a restore may have removed, or hides other parts of the lists from the tokens.
func (x *listWriter) permission() catalog.Command {
	r := x.rng
	if secret := pick(r, listSecrets...); r.Chance(1, 2) {
		return &catalog.WriteToken{Create: true, Token: catalog.Token{AccessorID: "7" + secret[1:], SecretID: secret,
			Grants: catalog.Grants{Policies: []catalog.Link{{ID: listPolicy}}}}}
	}
	p, deny := catalog.Policy{ID: listPolicy, Name: "lists", Compiled: acl.NewRules()}, acl.Rule{Policy: acl.Denied}
	p.Compiled.Add(pick(r, acl.Node, acl.Node, acl.Service), pick(r, editedNodes[0], editedNodes[1], catalog.KindProxy), deny)
	p.Compiled.Add(acl.Key, pick(r, editedKeys...), deny)
	p.Description = fmt.Sprint("version ", x.count)
	return &catalog.WritePolicy{Policy: p, Create: r.Chance(1, 2)}
}

// listFollower reads one list at one client agent, in all modes and with several tokens.
type listFollower struct {
	loop
	at    *World
	agent int
	query catalog.Query
	index uint64
}

func (x *listFollower) next() {
	r, o := x.rng, &x.at.Options
	h := x.at.hosts[o.Servers+x.agent%o.Agents]
	if h.state != hostUp {
		x.later()
		return
	}
	req := &wire.Request{Token: catalog.Fingerprint(pick(r, managementSecret, listSecrets[0], listSecrets[1])),
		Datacenter: x.w.Datacenter, Read: &wire.Read{Query: x.query, Consistency: wire.Consistency(r.IntN(3))}}
	if r.Chance(2, 3) {
		req.Read.MinIndex, req.Read.Wait = x.index, r.Duration(100*ms, 3*time.Second)
	}
	h.request(req, func(resp *wire.Response) {
		if x.w.checkCopy(h, req, resp); resp.Code == wire.OK {
			x.index = resp.Answer.Index
		}
		x.later()
	})
}
