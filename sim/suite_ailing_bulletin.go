package sim

import (
	"fmt"
	"slices"
	"time"

	"concord/agent/wire"
	"concord/catalog"
	"concord/sim/invariants"
)

const bulletinKind, bulletinName = "service-defaults", "bulletin"

// bulletin rewrites one config entry of the primary datacenter. It checks that each version reaches the readers at all
// agents in time, and a secondary datacenter.
type bulletin struct {
	loop
	written    int
	versions   invariants.Commits
	indexes    map[string]uint64 // of each text, in the primary's log
	replicated uint64            // the newest of those that the secondary was seen to have
	readers    []*bulletinReader
	excused    map[*Host]time.Duration // when an agent last reached no healthy quorum
	twoFaults  time.Duration           // when a server was last stopped beside an ailing one
}

// bulletins gives each agent only some kinds of readers, because one kind may move the others to a better server.
func bulletins(w *World) []actor {
	if w != w.worlds[0] {
		return nil
	}
	b := &bulletin{indexes: map[string]uint64{}, excused: map[*Host]time.Duration{}, twoFaults: faultsBegin}
	b.loop = w.newLoop("bulletin", "bulletin", 100*ms, max(second, w.Options.Think), b.write)
	w.hooks.onCommit.add(b.committed)
	all := []actor{b}
	for _, h := range w.all() {
		for _, kind := range permutation(b.rng, len(readerKinds))[:pick(b.rng, 1, 2, 2, 4)] {
			x := newBulletinReader(b, h, readerKinds[kind])
			b.readers, all = append(b.readers, x), append(all, x)
		}
	}
	return all
}

func (b *bulletin) start() {
	b.write()
	b.check()
}

// write does not wait for the response, so an ailing server cannot hold up the next version.
func (b *bulletin) write() {
	b.later()
	b.written++
	entry := configEntry(bulletinKind, bulletinName, fmt.Sprintf(`"Meta":{"version":"%d"}`, b.written))
	if h := b.w.nemesis.anyServer(b.rng); h.state == hostUp {
		h.request(asOperator(command(&catalog.WriteConfigEntry{Entry: entry})), func(*wire.Response) {})
	}
}

// committed sees each command that a server of the primary is about to apply.
func (b *bulletin) committed(index uint64, cmd catalog.Command) {
	if write, ok := cmd.(*catalog.WriteConfigEntry); ok && b.indexes[write.Entry.Text] == 0 {
		b.indexes[write.Entry.Text] = index
		b.versions.Add(index, b.w.Now())
	}
}

func bulletinQuery() catalog.Query {
	return &catalog.ConfigEntriesQuery{Kind: bulletinKind}
}

// versionIn is the index at which the primary has committed the text in an answer, or 0 if there is none.
func (b *bulletin) versionIn(answer any) uint64 {
	if entries, _ := answer.([]*catalog.ConfigEntry); len(entries) > 0 {
		return b.indexes[entries[0].Text]
	}
	return 0
}

func (b *bulletin) check() {
	w := b.w
	if b.over {
		return
	}
	w.After(250*ms, "bulletin", -1, b.check)
	if w.ailment() != nil && w.ailment().stopped != nil {
		b.twoFaults = w.Now()
	}
	for _, h := range w.all() {
		if h.state != hostUp || h.leaving || !h.reachesQuorum(w) || !h.reachesQuorum(h.w) {
			b.excused[h] = w.Now()
		}
	}
	for _, x := range b.readers {
		if err := b.overdue(x.seen, max(x.trying, b.excused[x.host]), w.Now()); err != nil {
			w.fail("fresh reads", "%v still %v", x, err)
		}
	}
	if w.other() != nil && b.overdue(b.replicated, 0, w.Now()) != nil {
		b.checkSecondary()
	}
}

// detourTime is added if the leader of the secondary does not reach the primary. It replicates through another server
// only once all its own connections have timed out.
const detourTime = 5 * second

func (b *bulletin) checkSecondary() {
	for _, h := range b.w.other().hosts {
		if m := h.disk.machine; m != nil {
			b.replicated = max(b.replicated, b.versionIn(readNow[any](m, bulletinQuery())))
		}
	}
	b.w.cover("delay of replication checked")
	at := b.w.Now()
	if leader := b.w.other().leader(); leader != nil && !leader.reachesQuorum(b.w) {
		at -= detourTime
	}
	if err := b.overdue(b.replicated, 0, at); err != nil {
		b.w.fail("fresh reads", "the secondary datacenter still %v", err)
	}
}

// overdue checks the version that somebody has at a time, for whom the promise has held since an earlier one.
func (b *bulletin) overdue(version uint64, since, at time.Duration) error {
	if max(since, b.twoFaults) >= at-promisedDelay {
		return nil
	}
	return b.versions.Complete(version, at-promisedDelay)
}

// reachesQuorum tells whether the host has links to a majority of a datacenter's voters, without an ailing one.
func (h *Host) reachesQuorum(w *World) bool {
	reached := slices.DeleteFunc(w.voters(), func(v *Host) bool {
		return v.state != hostUp || w.ailment().afflicts(v) || !w.net.Connected(h.linkTo(v))
	})
	return len(reached) > w.configuration().Voters()/2
}
