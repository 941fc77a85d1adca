package sim

import (
	"fmt"
	"slices"
	"strings"

	"concord/agent/node"
	"concord/agent/node/identity"
	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/acl"
	"concord/sim/invariants"
)

// replicaChecker sees that a secondary datacenter ends with the entries, policies, roles and tokens of the primary. If
// there are restores, it also writes some. It changes each rarely, so that no later write hides a difference.
type replicaChecker struct {
	loop
	count int
}

func replicaCheckers(w *World) []actor {
	if w.other() == nil {
		return nil
	}
	return replicaWriters(w)
}

// replicaWriters also run without a secondary datacenter, for the records that they write.
func replicaWriters(w *World) []actor {
	if w != w.worlds[0] {
		return nil
	}
	x := &replicaChecker{}
	x.loop = w.newLoop("replica", "replica", 20*ms, 400*ms, x.next)
	return []actor{x}
}

func (x *replicaChecker) next() {
	if x.w.common.undoesWrites && !x.w.nemesis.over {
		x.w.askAny(x.rng, commandBy(managementSecret, x.command()), func(*wire.Response) { x.later() })
	}
}

// command creates, changes or deletes one of a few records. The servers refuse some.
func (x *replicaChecker) command() catalog.Command {
	x.count++
	number, text := x.rng.IntN(4), fmt.Sprint("version ", x.count)
	id, name := fmt.Sprintf("20000000-0000-4000-8000-%012d", number), fmt.Sprint("replica-", number)
	if number == 0 { // this entry is never deleted, and no later cluster has it
		name = fmt.Sprint(ofOneCluster, len(x.w.past.clusters))
	}
	create, grants := x.rng.Chance(1, 2), catalog.Grants{Policies: []catalog.Link{{ID: id}}}
	if x.rng.Chance(1, 2) {
		grants = catalog.Grants{}
	}
	e := catalog.ConfigEntry{Kind: "service-defaults", Name: name}
	e.Text = fmt.Sprintf(`{"Kind":%q,"Name":%q,"Meta":{"text":%q}}`, e.Kind, name, text)
	all := [][2]catalog.Command{
		{&catalog.WriteConfigEntry{Entry: e}, &catalog.DeleteConfigEntry{Kind: e.Kind, Name: name}},
		{&catalog.WritePolicy{Create: create, Policy: catalog.Policy{ID: id, Name: name, Description: text,
			Compiled: acl.NewRules()}}, &catalog.DeletePolicy{ID: id}},
		{&catalog.WriteRole{Create: create, Role: catalog.Role{ID: id, Name: name, Description: text, Grants: grants}},
			&catalog.DeleteRole{ID: id}},
		{&catalog.WriteToken{Create: create, Token: catalog.Token{AccessorID: id, SecretID: replicaSecret(number),
			Description: text, Grants: grants}}, &catalog.DeleteToken{AccessorID: id}},
	}
	if number == 0 {
		all[0][1] = all[0][0]
	}
	if !x.w.Options.ACLs {
		all = all[:1]
	} else if x.w.run.Remote.StopsTokens && x.rng.Chance(2, 3) {
		all = all[3:]
	}
	return all[x.rng.IntN(len(all))][x.rng.IntN(4)/3]
}

func replicaSecret(number int) string { return fmt.Sprintf("30000000-0000-4000-8000-%012d", number) }

func (x *replicaChecker) missed() string {
	for _, w := range x.w.worlds {
		if slices.ContainsFunc(w.past.restores, func(r *restore) bool { return !r.over }) {
			return "a restore is under way in " + w.Datacenter
		}
	}
	return ""
}

// rest compares both datacenters when the last writes have had time to arrive. That is too soon for the periodic
// comparison, which must never find anything here: it would hide a change that replication has lost.
func (x *replicaChecker) rest() {
	if x.w.other() == nil {
		return
	}
	x.w.After(19*second, "replica", -1, func() {
		theirs, own := x.w.replicated(), x.w.other().replicated()
		if x.w.run.Remote.StopsTokens { // The secondary may lack a token, but must not have an outdated one.
			theirs = slices.DeleteFunc(theirs, func(s string) bool {
				return strings.HasPrefix(s, "token ") && !slices.Contains(own, s)
			})
		}
		if p := &x.w.past; len(p.clusters) > 0 && len(p.epochs) == 0 { // it was rebuilt, and has restored nothing
			x.checkKept(theirs, own)
		} else if !slices.Equal(theirs, own) {
			x.w.fail("replicas", "the datacenters differ:%s", invariants.Difference("the primary", theirs, "the secondary", own))
		}
		for what := range x.w.stats.Coverage {
			if strings.Contains(what, "repaired a replica") {
				x.w.fail("replicas", "replication lost a change, which only the periodic comparison found")
			}
		}
	})
}

const ofOneCluster = "of-cluster-"

// noteKept notes an entry that the secondary datacenter has from this primary, which is about to lose its data. A server
// that has not heard of the cluster yet would take the next one for its first.
func (w *World) noteKept() {
	name, other := fmt.Sprint(ofOneCluster, len(w.past.clusters)), w.other()
	if other == nil || !other.hasEntry(name) {
		return
	}
	for _, h := range other.hosts {
		if saved, _ := identity.Parse(h.disk.files[node.SavedCluster]); h.server && saved.Primary.Cluster == "" {
			return
		}
	}
	w.past.kept = append(w.past.kept, name)
}

func (w *World) hasEntry(name string) bool {
	answer, _ := w.readLeader(&catalog.ConfigEntriesQuery{}) // without a leader it has none
	entries, _ := answer.Value.([]*catalog.ConfigEntry)
	return slices.ContainsFunc(entries, func(e *catalog.ConfigEntry) bool { return e.Name == name })
}

// checkKept demands the records of an emptied primary and those of the former ones, unless a restore has removed these.
func (x *replicaChecker) checkKept(theirs, own []string) {
	w := x.w
	if missing := without(theirs, own); len(missing) > 0 {
		w.fail("replicas", "only the rebuilt primary has %q", missing)
	}
	for _, name := range w.past.kept {
		if len(w.past.restores)+len(w.other().past.restores) == 0 && !w.other().hasEntry(name) {
			w.fail("replicas", "the secondary has deleted the entry %s for a primary that has lost its data", name)
		}
	}
}

func without(list, others []string) []string {
	return slices.DeleteFunc(slices.Clone(list), func(s string) bool { return slices.Contains(others, s) })
}

// replicated describes the records that secondary datacenters replicate, as clients read them.
func (w *World) replicated() (all []string) {
	read := func(q catalog.Query) any {
		answer, err := w.readLeader(q)
		if err != nil {
			w.fail("liveness", "%s: %v", w.Datacenter, err)
		}
		return answer.Value
	}
	entries, _ := read(&catalog.ConfigEntriesQuery{}).([]*catalog.ConfigEntry)
	for _, e := range entries {
		if e.Kind != "exported-services" && e.Kind != "history" {
			all = append(all, e.Text)
		}
	}
	policies, _ := read(&catalog.PoliciesQuery{}).([]*catalog.Policy)
	for _, p := range policies {
		all = append(all, fmt.Sprint("policy ", p.ID, " ", p.Description))
	}
	roles, _ := read(&catalog.RolesQuery{}).([]*catalog.Role)
	for _, r := range roles {
		all = append(all, fmt.Sprint("role ", r.ID, " ", r.Description, r.Policies))
	}
	tokens, _ := read(&catalog.TokensQuery{}).([]*catalog.Token)
	for _, t := range tokens {
		if !t.Local && t.ExpirationTime.IsZero() { // each datacenter ends the others by its own clock
			all = append(all, fmt.Sprint("token ", t.AccessorID, " ", t.Description, t.Policies))
		}
	}
	return all
}
