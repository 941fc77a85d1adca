// Package swimtest checks a [swim.Node] against the specification of SWIM, step by step. A test of a program that
// drives nodes gives each one a [Judge]:
//
//	cfg.Observe = swimtest.NewJudge(cfg.Name).Observe
package swimtest

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"concord/spec"
	"concord/spec/swimspec"
	"concord/swim"
)

// Judge checks each step of one member. Set the member's swim.Config.Observe to the Judge's Observe method.
type Judge struct {
	*swimspec.Judge
	// Violated is called for the first wrong step. If it is nil, Observe panics with the violation.
	Violated func(*spec.Violation)

	wall    func() time.Time
	idScope func(name string) string
	stopped bool // an earlier step has stopped the member, and its driver may not have noticed yet
	room    room
}

// room is memory that each step uses again.
type room struct {
	step     swimspec.Step
	received swimspec.Message
	claims   []swimspec.Claim
	names    []string
	seen     map[string]bool
}

// NewJudge returns the judge of a member that is yet to start.
func NewJudge(name string) *Judge {
	return &Judge{Judge: swimspec.NewJudge(name), room: room{seen: map[string]bool{}}}
}

// Observe judges one step.
func (j *Judge) Observe(o *swim.Observation) {
	step := &j.room.step
	*step = swimspec.Step{Now: o.Now, Ticked: o.Ticked, Late: o.Late, Refused: o.Refused, AskedToLeave: o.Left,
		AskedToRetag: o.Retagged, AskedToExpel: o.Expelled, Forgotten: o.Forgotten,
		Beliefs: step.Beliefs[:0], Sent: step.Sent[:0], Events: step.Events[:0]}
	step.Status = swimspec.Status{Size: o.Node.NumAlive(), Health: o.Health, Due: o.Node.NextDeadline(),
		Kept: o.Sent.Incarnation, Probe: swimspec.Probe{Seq: o.ProbeSeq, RepeatSeq: o.RepeatSeq, Waiting: o.Probing}}
	j.room.claims, j.room.names = j.room.claims[:0], append(j.room.names[:0], o.Changed...)
	j.input(step, o)
	j.outputs(step, o)
	j.beliefs(step, o)
	switch v := j.Judge.Judge(step); {
	case v == nil:
	case j.Violated == nil:
		panic(v)
	default:
		j.Violated(v)
	}
}

func (j *Judge) input(step *swimspec.Step, o *swim.Observation) {
	switch {
	case o.Started != nil:
		c := o.Started
		j.idScope, j.stopped = c.IDScope, false
		step.Started = &swimspec.Start{Settings: Settings(*c), Own: j.claimOf(o.Belief(c.Name).Claim), Kept: c.Incarnation}
		step.Started.Settings.Exact, j.wall = true, c.Wall
	case o.Forced != "":
		step.Forced = &swimspec.Claim{Name: o.Forced, Prune: o.Prune, Void: len(o.Excluded) > 0}
		j.room.names = append(j.room.names, o.Forced)
	case o.Received != nil:
		step.Received = j.received(o)
	}
	wall := time.Unix(0, int64(o.Now))
	if j.wall != nil {
		wall = j.wall()
	}
	step.Latest = swim.LatestIncarnation(wall)
}

// received returns the step's message, or nil if that is from a node of another pool.
func (j *Judge) received(o *swim.Observation) *swimspec.Message {
	p, m := o.Received, &j.room.received
	*m = j.message(p)
	isList := m.Type == swimspec.PushPull || m.Type == swimspec.PushPullReply
	if o.Malformed || isList && !o.Stream {
		m.Type = swimspec.Other
	}
	for i, u := range p.Updates {
		m.Claims[i].Void = slices.Contains(o.Excluded, u)
	}
	for i, u := range p.Message.Members {
		if len(o.Excluded) > 0 {
			refused := slices.Contains(o.Excluded, u)
			if refused && o.Stream && u.Name == m.From && (u.Validate() == nil || len(o.Changed) == 0) {
				return nil
			}
			m.List[i].Void = refused || u.Validate() != nil
		}
		j.room.names = append(j.room.names, u.Name)
	}
	if m.Type == swimspec.PingReq {
		i := slices.IndexFunc(m.List, func(c swimspec.Claim) bool { return c.Name == m.Target })
		if i < 0 || p.Message.Members[i].Validate() != nil {
			m.List = nil
		}
	}
	return m
}

var events = [...]swimspec.State{swim.EventJoin: swimspec.Alive, swim.EventFailed: swimspec.Failed,
	swim.EventLeave: swimspec.Left, swim.EventReap: swimspec.Unknown}

func (j *Judge) outputs(step *swimspec.Step, o *swim.Observation) {
	if err := o.Sent.Stop; err != nil && !j.stopped {
		step.GaveWay, j.stopped = !errors.Is(err, swim.ErrFailed), true
	}
	for i := range o.Sent.Packets {
		step.Sent = append(step.Sent, j.message(&o.Sent.Packets[i]))
	}
	datagrams := step.Sent
	for i := range o.Sent.Streams {
		m := j.message(&o.Sent.Streams[i])
		copied := func(d swimspec.Message) bool { return d.Type == m.Type && d.Peer == m.Peer && d.Seq == m.Seq }
		// A ping-req that came both ways gets two nacks that look like one and its copy.
		if m.Copy = slices.ContainsFunc(datagrams, copied); !m.Copy || m.Type == swimspec.Nack {
			step.Sent = append(step.Sent, m)
		}
	}
	for i := range o.Sent.Events {
		if e := &o.Sent.Events[i]; e.Type != swim.EventUpdate && e.Member.Name != o.Node.Local().Name {
			step.Events = append(step.Events, swimspec.Event{Name: e.Member.Name, State: events[e.Type]})
		}
	}
}

// beliefs asks for more names than the node says have changed, so that a change which it forgets to report shows too.
func (j *Judge) beliefs(step *swimspec.Step, o *swim.Observation) {
	r := &j.room
	r.names = j.Watched(r.names)
	for _, name := range r.names {
		if name == "" || r.seen[name] {
			continue
		}
		r.seen[name] = true
		b := o.Belief(name)
		is := swimspec.Belief{Deadline: b.Deadline, Confirmations: b.Confirmations, Turn: b.Turn}
		if is.Name = name; b.Claim != nil {
			is.Claim = j.claimOf(b.Claim)
		}
		step.Beliefs = append(step.Beliefs, is)
	}
	clear(r.seen)
}

var types = [...]swimspec.Type{swim.MsgPing: swimspec.Ping, swim.MsgPingReq: swimspec.PingReq,
	swim.MsgAck: swimspec.Ack, swim.MsgNack: swimspec.Nack, swim.MsgPushPull: swimspec.PushPull,
	swim.MsgPushPullReply: swimspec.PushPullReply}

func (j *Judge) message(p *swim.Packet) swimspec.Message {
	m, kind := &p.Message, swimspec.Other
	if int(m.Type) < len(types) {
		kind = cmp.Or(types[m.Type], kind)
	}
	for _, u := range p.Updates {
		j.room.names = append(j.room.names, u.Name)
	}
	return swimspec.Message{Type: kind, Peer: p.Addr, From: m.From, Seq: m.Seq, Target: m.Target, TargetID: m.TargetID,
		Addr: m.Addr, Join: m.Join, Refused: m.Refused, Claims: j.claims(p.Updates), List: j.claims(m.Members),
		FromScope: j.scope(m.From), TargetScope: j.scope(m.Target)}
}

func (j *Judge) scope(name string) string {
	if j.idScope == nil {
		return ""
	}
	return j.idScope(name)
}

func (j *Judge) claims(updates []*swim.Update) []swimspec.Claim {
	r := &j.room
	for _, u := range updates {
		r.claims = append(r.claims, j.claimOf(u))
	}
	return r.claims[len(r.claims)-len(updates):]
}

// claimOf relies on both packages having the states in the same order.
func (j *Judge) claimOf(u *swim.Update) swimspec.Claim {
	return swimspec.Claim{Name: u.Name, State: swimspec.State(u.State), Incarnation: u.Incarnation, From: u.From,
		ID: u.ID, Addr: u.Addr, Tags: u.Tags, Prune: u.Prune && u.State == swim.StateLeft, Age: u.Age,
		Scope: j.scope(u.Name)}
}

// Settings converts a configuration into the settings of the specification. It leaves their field Exact false, so the
// specification's checker verifies only which updates and suspicions of a member override its earlier state.
func Settings(c swim.Config) swimspec.Settings {
	c = c.WithDefaults()
	has := func(r swim.Rules) bool { return c.Without&(r|r.Needs()) == 0 }
	s := swimspec.Settings{ProbeInterval: c.ProbeInterval, ProbeTimeout: c.ProbeTimeout,
		IndirectChecks: max(0, c.IndirectChecks), RetransmitMult: c.RetransmitMult, SuspicionMult: c.SuspicionMult,
		SuspicionMaxMult: c.SuspicionMaxMult, KeepFailed: c.ReconnectTimeout, KeepLeft: c.TombstoneTimeout,
		MaxMembers: c.MaxMembers, Suspicion: has(swim.Suspicion), SmoothSuspicion: has(swim.SmoothSuspicion),
		Rejoin: has(swim.Rejoin), Piggyback: has(swim.Piggyback), Buddy: has(swim.Buddy), Nacks: has(swim.Nacks),
		Refusals: has(swim.Refusals), Guards: has(swim.Guards), Pauses: has(swim.Pauses)}
	if has(swim.DynamicSuspicion) {
		s.Confirmations = max(0, cmp.Or(c.Confirmations, c.SuspicionMult-2))
	}
	if has(swim.LocalHealth) {
		s.MaxHealth = c.AwarenessMax - 1
	}
	return s
}
