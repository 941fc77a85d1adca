package sim

import (
	"encoding/binary"
	"fmt"
	"strings"
	"time"

	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/entry"
	"concord/catalog/level"
	"concord/internal/field"
)

func upgradeActors(w *World) []actor {
	user := &featureUser{}
	user.loop = w.newLoop("feature user", "feature user", 20*ms, 400*ms, user.next)
	user.features = user.draw()
	x := &upgrader{user: user}
	x.loop = w.newLoop("upgrader", "upgrader", 10*ms, 200*ms, x.next)
	return []actor{user, x}
}

// upgrader is an operator who watches the status during the faults, and completes the upgrade after them.
type upgrader struct {
	loop
	user *featureUser
}

func (x *upgrader) next() {
	u := x.w.upgrade()
	switch h := u.anyUpgraded(x.rng); {
	case h == nil:
		x.later()
	case h.server && x.rng.Chance(1, 2):
		u.statusOfServer(h, x.later)
	default:
		u.statusOfCluster(h, x.later)
	}
}

func (x *upgrader) rest() {
	w, u := x.w, x.w.upgrade()
	if former := u.running(formerLevel); len(former) > 0 {
		x.requireFeatures(formerLevel)
		for _, h := range former {
			u.install(h, level.Newest)
			h.restart()
			w.RunUntil(w.Now() + second)
		}
	}
	x.requireFeatures(formerLevel)
	x.require("the finish", func(done func(*wire.Response)) { u.finish(w.hosts[0], done) })
	x.requireFeatures(level.Newest)
}

// requireFeatures uses all features up to a level.
func (x *upgrader) requireFeatures(has uint8) {
	for _, f := range x.user.features {
		if f.needs <= has {
			x.require(f.name+" "+x.w.upgrade().phase(), func(done func(*wire.Response)) { x.user.use(f.steps, done) })
		}
	}
}

// longestRefusal is how long a healed cluster may refuse what it has to accept.
const longestRefusal = 20 * second

// require repeats an operation until it succeeds.
func (x *upgrader) require(what string, try func(done func(*wire.Response))) {
	w := x.w
	for end := w.Now() + longestRefusal; w.failure == nil; {
		var resp *wire.Response
		try(func(r *wire.Response) { resp = r })
		for w.failure == nil && resp == nil {
			w.RunUntil(w.Now() + 20*ms)
		}
		if resp == nil || failureOf(resp) == "" {
			return
		}
		if w.Now() > end {
			w.fail("upgrade progress", "%s still fails after %v: %s", what, longestRefusal, failureOf(resp))
		}
		w.RunUntil(w.Now() + 500*ms)
	}
}

// failureOf is "" for a success.
func failureOf(resp *wire.Response) string {
	switch {
	case resp.Code != wire.OK:
		return fmt.Sprintf("%s (code %d)", resp.Err, resp.Code)
	case resp.Result != nil:
		return resp.Result.Err
	}
	return ""
}

// feature is something that a client can do since a release.
type feature struct {
	name  string
	needs uint8
	steps []func() *wire.Request
	from  time.Duration // when the client begins to use it
}

// featureUser uses the features of all releases, whatever the servers run.
type featureUser struct {
	loop
	features []feature
	count    uint64
	written  uint64 // the index of its last write
}

// draw leaves some features unused for a while, so that the first use of each meets any phase of the upgrade.
func (x *featureUser) draw() []feature {
	type steps = []func() *wire.Request
	all := []feature{
		{name: "a named port", needs: formerLevel, steps: steps{x.namedPort}},
		{name: "a request limit", needs: formerLevel, steps: steps{x.requestLimit}},
		{name: "an idempotency key", needs: formerLevel, steps: steps{x.keyedWrite}},
		{name: "a command of the new format", needs: level.Newest, steps: steps{x.newFormat}},
	}
	if x.w.Options.History {
		all = append(all, feature{name: "a large write", needs: formerLevel, steps: steps{x.overwrite}},
			feature{name: "the history's entry", needs: formerLevel, steps: steps{x.smallHistory}},
			feature{name: "a forced revert", needs: formerLevel, steps: steps{x.smallHistory, x.create, x.forcedRevert}})
	}
	for i := range all {
		if x.rng.Chance(1, 2) {
			all[i].from = faultsBegin + x.rng.Duration(0, x.w.Options.Duration*3/2)
		}
	}
	return all
}

func (x *featureUser) next() {
	f, u := x.features[x.rng.IntN(len(x.features))], x.w.upgrade()
	if x.w.Now() < f.from {
		x.later()
		return
	}
	x.use(f.steps, func(resp *wire.Response) {
		switch {
		case failureOf(resp) == "":
			u.cover(f.name + " is accepted " + u.phase())
		case resp.Why() == wire.ReasonNeedsUpgrade, resp.Code == wire.Overloaded:
			u.cover(f.name + " is refused " + u.phase())
		}
		x.later()
	})
}

// use makes the requests of a feature, up to the first that fails.
func (x *featureUser) use(steps []func() *wire.Request, done func(*wire.Response)) {
	x.count++
	x.w.askAny(x.rng, steps[0](), func(resp *wire.Response) {
		if failureOf(resp) != "" || len(steps) == 1 {
			done(resp)
			return
		}
		x.written = resp.Result.Index
		x.use(steps[1:], done)
	})
}

func (x *featureUser) namedPort() *wire.Request {
	return byOperator(&catalog.Register{Node: "ext", Address: "192.0.2.1", Service: &catalog.NodeService{ID: "ports",
		Service: "ports", Ports: catalog.Ports{{Name: "http", Port: 80, Default: true}}}})
}

// newFormat is a command that is marked as having a field of this release's level.
func (x *featureUser) newFormat() *wire.Request {
	cmd := &catalog.Register{Node: "ext", Address: "192.0.2.1"}
	req, w := byOperator(cmd), field.Writer(field.Wire, []byte{wire.Version})
	w.Record(&catalog.AnyCommand{Command: cmd, Needs: level.Newest})
	req.Command = w.Written()
	return req
}

func (x *featureUser) requestLimit() *wire.Request {
	return writeEntry("control-plane-request-limit", "limit", `"Mode":"disabled"`)
}

func (x *featureUser) smallHistory() *wire.Request {
	return writeEntry(entry.KindHistory, entry.HistoryName, `"Enabled":true,"MaxBytes":16384`)
}

func (x *featureUser) keyedWrite() *wire.Request {
	req := byOperator(&catalog.KVWrite{Op: catalog.KVSet, Key: pastPrefix + "keyed"})
	req.Write.Key = &wire.Key{}
	binary.BigEndian.PutUint64(req.Write.ID[:], x.count)
	return req
}

// overwrite destroys more than the small history holds.
func (x *featureUser) overwrite() *wire.Request { return x.setLarge(pastPrefix + "large/") }

// create writes values whose revert destroys as much.
func (x *featureUser) create() *wire.Request { return x.setLarge(pastPrefix + "new/") }

func (x *featureUser) setLarge(folder string) *wire.Request {
	txn, value := &catalog.TxnWrite{}, fmt.Append(nil, x.count, strings.Repeat(".", largeValue))
	for _, name := range []string{"a", "b"} {
		key := &catalog.DirEntry{Key: folder + name, Value: value}
		txn.Ops = append(txn.Ops, catalog.TxnOp{Verb: catalog.TxnSet, KV: key})
	}
	return byOperator(txn)
}

func (x *featureUser) forcedRevert() *wire.Request {
	return byOperator(&catalog.RevertKeys{Scope: catalog.KeyScope{Key: pastPrefix + "new/", Prefix: true},
		Undo: x.written, Force: true})
}

func writeEntry(kind, name, fields string) *wire.Request {
	return byOperator(&catalog.WriteConfigEntry{Entry: catalog.ConfigEntry{Kind: kind, Name: name,
		Text: fmt.Sprintf(`{"Kind":%q,"Name":%q,%s}`, kind, name, fields)}})
}

// byOperator is an operator's request with a valid command, as the HTTP API makes it.
func byOperator(cmd catalog.Command) *wire.Request {
	if err := catalog.Prepare(cmd); err != nil {
		panic(err)
	}
	return commandBy(managementSecret, cmd)
}
