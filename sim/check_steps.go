package sim

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"concord/agent/node"
	"concord/raft"
	"concord/raft/rafttest"
	"concord/sim/situation/swimwatch"
	"concord/spec"
	"concord/swim"
	"concord/swim/swimtest"
)

// judge has each step of the host's node judged. The judge of Raft stays with the disk, so that it can compare a
// restart with what was durable.
func (h *Host) judge(c *node.Config) {
	if h.w.Options.Unjudged {
		return
	}
	c.LAN.Swim.Observe = h.observeMember(h.name, &h.w.lanSituations)
	c.WAN.Swim.Observe = h.observeMember(h.name+" in the WAN pool", &h.w.wanSituations)
	if !h.server {
		return
	}
	d := h.disk
	if d.judge == nil {
		d.judge = rafttest.NewJudge(h.raftID())
		d.judge.Tally, d.judge.Waived = &h.w.stats.Raft, h.w.variant.Waived
	}
	d.judge.Violated = h.w.misjudged
	c.Raft.Observe = func(o raft.Observation) {
		d.judge.Observe(o)
		h.checkSafety(&o)
		h.w.checks.situations.Observe(h.observedAs(), &o)
		h.discountWrongLease()
	}
}

// checkSafety checks figure 3 after each step, also in the clusters that recoveries leave. The invariants of the same
// names compare the contents of entries too, but they know only one log, and look at a leader's only at its election.
func (h *Host) checkSafety(o *raft.Observation) {
	if v := cmp.Or(h.disk.safety, &h.w.checks.safety).Observe(h.observedAs(), o); v != nil {
		h.w.fail(strings.ToLower(v.Property.Name), "%s", h.w.withNames(v.Detail))
	}
}

// observedAs tells a server from its twins, which have its ID.
func (h *Host) observedAs() string {
	if h.index >= twinBase {
		return fmt.Sprintf("%s#%d", h.id, h.index)
	}
	return h.id
}

// observeMember judges the steps of a member, and counts the situations of its pool.
func (h *Host) observeMember(name string, pool *swimwatch.Watch) func(*swim.Observation) {
	judge, host := h.memberJudge(name), strconv.Itoa(h.index)
	return func(o *swim.Observation) {
		judge.Observe(o)
		pool.Observe(host, o)
	}
}

// observeCrash notifies the counters of situations, because no step shows a crash.
func (h *Host) observeCrash() {
	h.w.checks.situations.Stop(h.observedAs())
	h.w.lanSituations.Stop(strconv.Itoa(h.index))
	h.w.wanSituations.Stop(strconv.Itoa(h.index))
}

// memberJudge returns the judge of a member of a gossip pool, for one life.
func (h *Host) memberJudge(name string) *swimtest.Judge {
	j := swimtest.NewJudge(name)
	j.Tally, j.Waived, j.Violated = &h.w.stats.Swim, h.w.variant.Waived, h.w.misjudged
	return j
}

// misjudged fails the run with a wrong step.
func (w *World) misjudged(v *spec.Violation) {
	v.Node, v.Detail = w.withNames(v.Node), w.withNames(v.Detail)
	w.fail("specification", "%w", v)
}

// withNames calls the servers in a text by their names, because Raft knows only their IDs.
func (w *World) withNames(text string) string {
	var names []string
	for _, h := range w.hosts {
		names = append(names, h.id, h.name)
	}
	return strings.NewReplacer(names...).Replace(text)
}
