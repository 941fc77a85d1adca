package lab

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"concord/prng"
	"concord/protocol"
	"concord/raft"
	"concord/replica"
)

// operator changes the membership of a replicated state machine, one server at a time. Each seed checks progress, which
// needs a quorum of disks before and after a change. So it waits until the cluster has digested the last one.
type operator struct {
	busy    bool   // a call has not succeeded yet
	changed uint64 // the index of the configuration before the last change
	done    uint64 // the index of the configuration after it; 0: not all members have had that yet
}

// noteSettled precedes each fault. What it finds stays true, so the next change needs neither a leader nor all servers.
func (w *world) noteSettled() {
	if w.operator.done == 0 && w.unsettled() == "" {
		_, st := w.leader()
		w.operator.done = st.Raft.ConfigIndex
	}
}

// asker calls a node for what it knows at once.
type asker struct {
	node     protocol.Node
	response any
}

func (a *asker) Finish(response any, _ error) { a.response = response }

func (a *asker) Call(_ context.Context, request any) (any, error) {
	a.node.OnRequest(&protocol.Call{Request: request, Responder: a})
	return a.response, nil
}

func (h *host) status() (st replica.Status) {
	if h.node != nil && h.machine != nil {
		st, _ = replica.Connect(&asker{node: h.node}).Status(context.Background())
	}
	return st
}

// leader returns the running leader of the highest term, or nil.
func (w *world) leader() (leader *host, status replica.Status) {
	for _, h := range w.hosts {
		if st := h.status(); st.Raft.Role == raft.Leader && st.Raft.Term > status.Raft.Term && !h.paused {
			leader, status = h, st
		}
	}
	return leader, status
}

func (w *world) wanted() (hosts []*host) {
	return slices.DeleteFunc(slices.Clone(w.hosts), func(h *host) bool { return !h.wanted })
}

// unsettled says why the members are not those that the operator wants; "": they are, and all of them have that in
// their logs.
func (w *world) unsettled() string {
	leader, st := w.leader()
	switch {
	case leader == nil:
		return "there is no leader"
	case w.operator.busy || st.Raft.ConfigIndex <= w.operator.changed || !st.Raft.ConfigCommitted:
		return "a change of membership is not done"
	case len(st.Raft.Config.Servers) != len(w.wanted()):
		return fmt.Sprintf("the members are %v", st.Raft.Config)
	}
	for _, h := range w.wanted() {
		if own := h.status().Raft; !st.Raft.Config.HasVoter(own.ID) || own.StableIndex < st.Raft.ConfigIndex ||
			own.CommitIndex < st.Raft.ConfigIndex {
			return fmt.Sprintf("%s is no voter that has caught up", h.env.Self)
		}
	}
	return ""
}

// change begins a change if the last one is done, and repeats a call until it succeeds.
func (w *world) change(r *prng.Rand, call func(context.Context, *replica.Replica) error) bool {
	w.noteSettled()
	before := w.operator.done
	if before == 0 {
		return false
	}
	w.operator = operator{busy: true, changed: before}
	var try func()
	try = func() {
		if !w.operator.busy || w.operator.changed != before {
			return
		}
		w.time.After(w.system.Timeout+time.Millisecond, "operator", -1, try)
		w.hosts[r.IntN(len(w.hosts))].nearestUp().serve(request{}, func(c *client) {
			// Attempts overlap at a paused server, so one may end after this change, or during the next.
			if call(c.co.ctx, replica.Connect(c)) == nil && w.operator.changed == before {
				w.operator.busy = false
			}
		})
	}
	w.time.After(0, "operator", -1, try)
	return true
}

// nearestUp returns this host or the next one that runs, if there is any.
func (h *host) nearestUp() *host {
	for i := range h.w.hosts {
		if o := h.w.hosts[(h.index+i)%len(h.w.hosts)]; o.node != nil {
			return o
		}
	}
	return h
}

// admit waits until the server at a host is a voter. Add would take its predecessor for it, so it checks the IDs.
func (h *host) admit(ctx context.Context, server *replica.Replica) error {
	if err := server.Add(ctx, string(h.env.Self)); err != nil {
		return err
	}
	st, err := server.Status(ctx)
	if err == nil && !st.Raft.Config.HasVoter(h.status().Raft.ID) {
		err = errors.New("its predecessor is still a member")
	}
	return err
}

// replaceDisk gives a server an empty disk. It keeps the Peers that formed the cluster only if another of them is still
// a member. Otherwise none of them would tell it of the cluster, and it could form a second one (one founding).
func (h *host) replaceDisk() {
	var members []protocol.Addr
	for _, o := range h.w.wanted() {
		if o != h {
			members = append(members, o.env.Self)
		}
	}
	h.disk.outside.remove()
	if h.disk, h.env.Peers = newDisk(), namesOf(h.w.system.Nodes); !slices.Contains(h.env.Peers, members[0]) {
		h.env.Peers = members
	}
}

func join(w *world, _ *host, r *prng.Rand) (string, func()) {
	i := slices.IndexFunc(w.hosts, func(h *host) bool { return !h.runs })
	if i < 0 || !w.change(r, w.hosts[i].admit) {
		return "", nil
	}
	h := w.hosts[i]
	h.replaceDisk()
	h.wanted, h.runs = true, true
	if i >= w.system.Nodes && r.Chance(1, 2) {
		h.env.Peers = nil // it waits for Add
	}
	h.up()
	return fmt.Sprintf("%s joins", h.env.Self), nil
}

// dismiss removes the server at a host.
func (h *host) dismiss(ctx context.Context, server *replica.Replica) error {
	if err := server.Remove(ctx, string(h.env.Self)); !errors.Is(err, replica.ErrUnknownServer) {
		return err
	}
	return nil // an earlier call has done it
}

func remove(w *world, h *host, r *prng.Rand) (string, func()) {
	if !h.wanted || len(w.wanted()) < max(w.system.Nodes, 3) || !w.change(r, h.dismiss) {
		return "", nil
	}
	h.wanted = false
	return fmt.Sprintf("%s is removed", h.env.Self), nil
}

func wipe(w *world, h *host, r *prng.Rand) (string, func()) {
	if !h.wanted || len(w.wanted()) < 3 || !w.change(r, h.admit) { // progress: one disk of two is no minority
		return "", nil
	}
	h.down(true)
	h.replaceDisk()
	return fmt.Sprintf("%s is down and loses its disk", h.env.Self), h.up
}

func transfer(w *world, h *host, r *prng.Rand) (string, func()) {
	if !h.wanted {
		return "", nil
	}
	w.hosts[r.IntN(len(w.hosts))].nearestUp().serve(request{}, func(c *client) {
		_ = replica.Connect(c).Transfer(c.co.ctx, string(h.env.Self)) // other faults may prevent it
	})
	return fmt.Sprintf("%s is asked to lead", h.env.Self), nil
}

// recovered says what a healed cluster still lacks; "": nothing.
func (w *world) recovered() string {
	if why := w.unsettled(); why != "" {
		return why
	}
	_, leader := w.leader()
	for _, h := range w.hosts {
		switch st := h.status().Raft; {
		case h.runs && !h.wanted:
			return fmt.Sprintf("%s was removed, and has not been told", h.env.Self)
		case h.runs && st.AppliedIndex < leader.Raft.LastIndex:
			return fmt.Sprintf("%s has applied %d of %d entries", h.env.Self, st.AppliedIndex, leader.Raft.LastIndex)
		}
	}
	return ""
}
