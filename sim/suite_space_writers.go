package sim

import (
	"fmt"
	"strconv"
	"time"

	"concord/agent/wire"
	"concord/catalog"
	"concord/internal/prng"
)

const (
	fillPrefix = "fill/"
	// smallKeys is more than a run deletes.
	smallKeys = 256
)

// spaceWriter repeats one kind of write, and has each result judged.
type spaceWriter struct {
	loop
	watch  *spaceWatch
	demand *spaceDemand
	// write returns the write with a number. A writer repeats it until it has succeeded.
	write func(n int) catalog.Command
	done  int
}

func spaceUsers(w *World) []actor {
	watch, r := newSpaceWatch(w), w.rng.Fork("space")
	writer := func(name string, d *spaceDemand, pause time.Duration, write func(int) catalog.Command) *spaceWriter {
		x := &spaceWriter{watch: watch, demand: d, write: write}
		x.loop = w.newLoop(name, name, pause/2, pause*3/2, x.next)
		x.steady = true
		return x
	}
	large, medium := make([]byte, 16<<10<<r.IntN(3)), make([]byte, 2<<10<<r.IntN(3))
	adder := writer("add", &watch.add, r.Duration(50*ms, 200*ms), func(n int) catalog.Command {
		if w.healed > 0 { // the client that wrote too much is stopped
			return &catalog.KVWrite{Op: catalog.KVSet, Key: "new/" + strconv.Itoa(n)}
		}
		return &catalog.KVWrite{Op: catalog.KVSet, Key: fmt.Sprintf("%s%d/%d", fillPrefix, n%2, n), Value: large}
	})
	overwriter := writer("overwrite", &watch.keep, r.Duration(100*ms, 300*ms), func(n int) catalog.Command {
		return overwriteOf(n, medium)
	})
	deleter := writer("delete", &watch.deletion, 2*second, func(n int) catalog.Command {
		return &catalog.KVWrite{Op: catalog.KVDelete, Key: "small/" + strconv.Itoa(n)}
	})
	operator := &spaceOperator{w: w, rng: r, watch: watch, medium: medium, overwriter: overwriter,
		writers: []actor{watch, adder, overwriter, deleter}}
	return []actor{operator}
}

const overwrittenKeys = 4

func overwriteOf(n int, value []byte) *catalog.KVWrite {
	return &catalog.KVWrite{Op: catalog.KVSet, Key: "check/" + strconv.Itoa(n%overwrittenKeys), Flags: uint64(1<<20 + n), Value: value}
}

func (x *spaceWriter) next() {
	began := x.w.Now()
	x.w.askCurrent(x.rng, command(x.write(x.done)), func(resp *wire.Response) {
		x.watch.judge(x.demand, began, resp)
		if resp.Code == wire.OK {
			x.done++
			x.later()
			return
		}
		x.w.After(second, x.event, -1, x.later)
	})
}

// askCurrent asks a server with a current state, as a client agent would after some failures.
func (w *World) askCurrent(r *prng.Rand, req *wire.Request, done func(*wire.Response)) {
	if current := w.currentVoters(); len(current) > 0 {
		pick(r, current...).request(req, done)
		return
	}
	done(&wire.Response{Code: wire.NoLeader})
}

// insist repeats a command until it has succeeded.
func (w *World) insist(r *prng.Rand, cmd catalog.Command, done func()) {
	w.askCurrent(r, command(cmd), func(resp *wire.Response) {
		if resp.Code == wire.OK {
			done()
			return
		}
		w.After(second, "insist", -1, func() { w.insist(r, cmd, done) })
	})
}

func (w *World) deleteTree(r *prng.Rand, prefix string, done func()) {
	w.insist(r, &catalog.KVWrite{Op: catalog.KVDeleteTree, Key: prefix}, done)
}

// spaceOperator creates the writers' keys and starts the writers. After the faults it does what the outage guide says
// about full disks, and waits for the failure tolerance.
type spaceOperator struct {
	w          *World
	rng        *prng.Rand
	watch      *spaceWatch
	writers    []actor
	overwriter *spaceWriter
	medium     []byte

	deletedAt time.Duration
	tolerance int
}

func (x *spaceOperator) start() {
	var first []catalog.Command
	for n := range overwrittenKeys {
		first = append(first, overwriteOf(n, x.medium))
	}
	for n := range smallKeys {
		if n%64 == 0 {
			first = append(first, &catalog.TxnWrite{})
		}
		txn := first[len(first)-1].(*catalog.TxnWrite)
		txn.Ops = append(txn.Ops, catalog.TxnOp{Verb: catalog.TxnSet, KV: &catalog.DirEntry{Key: "small/" + strconv.Itoa(n)}})
	}
	x.create(first)
	x.w.After(x.w.Options.Duration+ms, "cleanup", -1, func() {
		x.w.deleteTree(x.rng, fillPrefix, func() { x.deletedAt = x.w.Now() })
	})
}

func (x *spaceOperator) create(first []catalog.Command) {
	if len(first) > 0 {
		x.w.insist(x.rng, first[0], func() { x.create(first[1:]) })
		return
	}
	now, watch := x.w.Now(), x.watch
	watch.add.since, watch.keep.since, watch.deletion.since, watch.quorumAt = now, now, now, now
	for _, a := range x.writers {
		a.start()
	}
}

func (x *spaceOperator) stop() {
	for _, a := range x.writers {
		a.stop()
	}
}

func (x *spaceOperator) missed() string {
	w := x.w
	switch {
	case x.deletedAt == 0:
		return "the operator has not deleted the keys yet"
	case x.watch.add.committed < x.deletedAt:
		return "no key was added since the deletion"
	case x.tolerance < (w.Options.Servers-1)/2:
		w.askCurrent(x.rng, asOperator(&wire.Request{Procedure: &wire.AutopilotHealth{}}), func(resp *wire.Response) {
			if resp.Code == wire.OK {
				x.tolerance = resp.Reply.Health.FailureTolerance
			}
		})
		return fmt.Sprintf("the failure tolerance is %d", x.tolerance)
	}
	return ""
}

// rest checks that the last acknowledged overwrite is there.
func (x *spaceOperator) rest() {
	if x.overwriter.done == 0 {
		return
	}
	last := overwriteOf(x.overwriter.done-1, nil)
	answer, err := x.w.readLeader(&catalog.KVGetQuery{Key: last.Key})
	if e, _ := answer.Value.(*catalog.DirEntry); err == nil && (e == nil || e.Flags < last.Flags) {
		x.w.fail("durability", "the acknowledged overwrite %d of %s is lost", x.overwriter.done-1, last.Key)
	}
}
