package swimspec

import (
	"maps"
	"slices"
)

// longList is the length above which a new member need not gossip the list that it gets.
const longList = 32

// input takes the actions that the input of an Exact step demands, and those that its messages show.
func (j *Judge) input() {
	s, step := &j.member, j.work.step
	switch {
	case step.Late > 0:
		j.takeIfEnabled(pause, Args{Late: step.Late})
	case step.Received != nil:
		j.receive(step.Received)
	case step.Ticked:
		j.deadlines()
	case step.Refused.IsValid():
		j.take(noteRefusal, Args{Addr: step.Refused})
		if j.takeIfEnabled(takeRefusal, Args{Addr: step.Refused}) {
			j.accuse()
		}
	case step.Forced != nil:
		j.force(step.Forced)
	case step.AskedToLeave && !s.leaving():
		j.change(s.own.Name, leave, Args{})
	case step.AskedToRetag:
		i := slices.IndexFunc(step.Beliefs, func(b Belief) bool { return b.Name == s.own.Name })
		if i >= 0 && !maps.Equal(step.Beliefs[i].Tags, s.own.Tags) {
			j.change(s.own.Name, retag, Args{Claim: &step.Beliefs[i].Claim})
		}
	}
	j.probes()
	j.responses()
	j.challenges()
}

// challenges judges those that the member has sent, and what it makes of an ack to one.
func (j *Judge) challenges() {
	step := j.work.step
	if m := step.Received; m != nil && m.Type == Ack {
		j.takeIfEnabled(hearRival, Args{Message: m})
	}
	if step.GaveWay {
		j.take(giveWay, Args{})
	}
	for i := range step.Sent {
		if m := &step.Sent[i]; m.Type == Ping && m.Join {
			j.take(challenge, Args{Message: m})
		}
	}
}

func (j *Judge) receive(m *Message) {
	s := &j.member
	for i := range m.Claims {
		j.learn(&m.Claims[i], false)
	}
	switch m.Type {
	case PushPull, PushPullReply:
		j.merge(m)
	case Ack:
		if s.probe.Waiting && !j.work.step.Status.Probe.Waiting && len(j.work.forgotten) == 0 {
			j.take(takeAck, Args{Message: m})
		} else {
			j.takeIfEnabled(takeAck, Args{Message: m})
		}
	case Nack:
		j.takeIfEnabled(takeNack, Args{Message: m})
		for _, name := range s.timed {
			if s.belief(name).canvass != 0 {
				j.takeIfEnabled(countWitness, Args{Name: name, Message: m})
			}
		}
	}
}

// learn takes the actions that a received claim demands.
func (j *Judge) learn(c *Claim, quiet bool) {
	s, b := &j.member, j.member.belief(c.Name)
	if c.Name == s.own.Name {
		if j.outbidBefore(c); j.enabled(refute, Args{Claim: c}) {
			j.change(c.Name, refute, Args{Claim: c})
		} else if s.isRival(c) && !c.Void {
			j.take(meetRival, Args{Claim: c})
			j.work.metRival = true
		}
		return
	}
	a := Args{Claim: c, Handled: true, Quiet: quiet}
	if rest := j.work.forgotten; len(rest) > 0 && c.live() && !s.knows(rest[0]) &&
		accept.Refusal(s, j.with(&a)) == &listHasRoom.Rule {
		j.work.forgotten = rest[1:]
		j.change(rest[0], forget, Args{})
	}
	if j.enabled(accept, a) {
		j.change(c.Name, accept, a)
	} else if b.State == Suspect {
		j.takeIfEnabled(confirm, Args{Claim: c})
	}
	// One address has only one node, so a member with this one's ID and address is this one under a former name.
	if sameID(c, &s.own.Claim) && c.ID != "" && c.live() && !s.leaving() {
		if b = s.belief(c.Name); b.live() && b.ID == c.ID && b.Addr == s.own.Addr {
			left := Claim{Name: b.Name, State: Left, Incarnation: b.Incarnation, From: b.Name, ID: b.ID, Addr: b.Addr,
				Scope: b.Scope}
			j.change(c.Name, retire, Args{Claim: &left})
		}
	}
}

// outbidBefore follows a member that has outbid a rival, before a later claim of the same message is judged. That claim
// may be false of the former incarnation, and outdated by the new one.
func (j *Judge) outbidBefore(c *Claim) {
	s, beliefs := &j.member, j.work.step.Beliefs
	i := slices.IndexFunc(beliefs, func(b Belief) bool { return b.Name == c.Name })
	if i < 0 || !j.work.metRival || beliefs[i].Incarnation <= s.own.Incarnation {
		return
	}
	own := beliefs[i].Claim
	refuted := own.Incarnation > c.Incarnation && c.Incarnation >= s.outbid // outbidding alone would not rise so far
	if own.Incarnation = min(own.Incarnation, s.outbid); !refuted && own.Incarnation > s.own.Incarnation {
		j.change(own.Name, outbid, Args{Claim: &own})
	}
	j.work.mayHaveOutbid = true
}

func (j *Judge) merge(m *Message) {
	s := &j.member
	if joiner := joinerOf(m); joiner != nil && listNamesMember.Holds(s, &Args{Message: m}) {
		for i := range m.List { // a node that was renamed frees its ID first
			if c := &m.List[i]; sameID(c, joiner) && c.State == Left {
				j.learn(j.fromList(c), false)
			}
		}
	}
	merged := j.takeIfEnabled(mergeList, Args{Message: m})
	for i := range m.List {
		if c := &m.List[i]; merged {
			j.learn(j.fromList(c), m.Type == PushPullReply && len(m.List) > longList)
		} else if s.isRival(c) && !c.Void {
			j.take(meetRival, Args{Claim: c})
		}
	}
}

// fromList returns what a claim in a push/pull stands for. DEPARTURE: after a partition each side lists the other as
// failed. So the member takes that for its own suspicion, which leaves time to refute.
func (j *Judge) fromList(c *Claim) *Claim {
	s := &j.member
	if c.State != Failed && !c.forced() || !s.knows(c.Name) || !s.settings.Suspicion {
		return c
	}
	doubt := doubted(c, s.own.Name)
	j.work.held = append(j.work.held, doubt)
	return &doubt
}

func doubted(c *Claim, by string) Claim {
	return Claim{Name: c.Name, State: Suspect, Incarnation: c.Incarnation, From: by, ID: c.ID, Addr: c.Addr,
		Scope: c.Scope, Void: c.Void}
}

func (j *Judge) force(forced *Claim) {
	s := &j.member
	if b := s.beliefs[forced.Name]; b != nil && (b.present() || !b.Prune || b.State != Left) {
		c := s.accusation(b.Name, Left)
		c.Prune, c.Void = forced.Prune, forced.Void
		if j.work.held = append(j.work.held, c); j.enabled(forceLeave, Args{Claim: &c}) {
			j.change(c.Name, forceLeave, Args{Claim: &c})
		}
	}
}

// deadlines ends the suspicions and forced leaves whose deadline has come.
func (j *Judge) deadlines() {
	s := &j.member
	for _, name := range slices.Backward(s.timed) { // an action takes only its own name out
		if b := s.belief(name); j.work.step.Now >= b.deadline && b.State == Suspect {
			if !j.keepsSuspicion(b) {
				j.change(name, expire, Args{})
			}
		} else if j.work.step.Now >= b.deadline {
			j.take(letGo, Args{Name: name})
		}
	}
}

// accuse acts against the member that has failed a probe. A forced leave has already overridden any such claim.
func (j *Judge) accuse() {
	s, step := &j.member, j.work.step
	switch b := s.belief(s.silent); {
	case s.silent == "" || !b.live():
	case !s.settings.Suspicion:
		j.change(b.Name, expire, Args{})
	case step.Latest == 0 || b.Incarnation <= step.Latest:
		j.change(b.Name, suspect, Args{Addr: step.Refused})
	}
}

// unsent stands for the ping of a probe that has sent none.
var unsent Message

// probes follows the protocol period.
func (j *Judge) probes() {
	s, step, p := &j.member, j.work.step, &j.member.probe
	is, helpers := &step.Status.Probe, 0
	ping := &unsent
	for i := range step.Sent {
		switch m := &step.Sent[i]; {
		case m.Type == Ping && m.Seq == is.Seq && ping == &unsent:
			ping = m
		case m.Type == PingReq && m.Seq == p.Seq && m.Target == p.target && m.Addr == s.belief(p.target).Addr:
			helpers++
		case m.Type == PingReq && m.Refused:
			j.take(canvass, Args{Name: m.Target, Seq: m.Seq})
		}
	}
	ask := Args{Count: helpers, Seq: is.RepeatSeq}
	if helpers > 0 || step.Ticked && pingHasTimedOut.Holds(s, j.with(&ask)) {
		j.take(askHelpers, ask)
	} else if step.Ticked && p.Waiting && !p.asked && step.Now >= p.timeout {
		j.take(skipHelpers, Args{})
	} else if step.Ticked && p.Waiting {
		j.enabled(askHelpers, ask)
	}
	if step.Ticked && p.ends != 0 && j.takeIfEnabled(endProbe, Args{}) {
		j.accuse()
	}
	if is.Seq != p.Seq {
		if len(j.Waived) > 0 { // the length of the new period depends on the health
			healthAsPredicted.Excuse(&j.Record, s, &Args{Status: &step.Status})
		}
		j.take(startProbe, Args{Message: ping})
	}
}

// responses judges the acks, nacks and relayed pings that the member has sent or left out.
func (j *Judge) responses() {
	s, step, cause := &j.member, j.work.step, j.work.step.Received
	responded := false
	if cause != nil && cause.Type == PingReq {
		for i, m := range slices.Backward(step.Sent) { // a piggybacked claim may have caused a ping before
			if m.Type == Ping && !m.Join && m.Target == cause.Target && m.Peer == cause.Addr && len(s.relays) < maxRelays {
				j.take(relayPing, Args{Message: &step.Sent[i], Cause: cause})
				responded = true
				break
			}
		}
	}
	for i := range step.Sent {
		switch m := &step.Sent[i]; {
		case m.Copy && responded && cause.Type != PingReq:
		case m.Type == Nack && cause != nil && cause.Type == Ping:
			j.enabled(sendAck, Args{Message: m, Cause: cause})
			j.take(denyID, Args{Message: m, Cause: cause})
			responded = true
		case m.isResponse() && cause != nil && cause.isResponse():
			j.take(forwardAck, Args{Message: m, Cause: cause})
			responded = true
		case m.Type == Ack:
			j.take(sendAck, Args{Message: m, Cause: cause})
			responded = true
		case m.Type == Nack && (!m.Copy || s.nackedBy(j.with(&Args{Message: m})) >= 0):
			j.take(sendNack, Args{Message: m})
		}
	}
	if !responded && cause != nil && (cause.Type == Ping || cause.Type == PingReq || cause.isResponse()) {
		if cause.Type == Ping {
			j.enabled(sendAck, Args{Message: cause, Cause: cause})
		}
		j.take(ignore, Args{Cause: cause})
	}
	for step.Ticked && len(s.relays) > 0 && j.takeIfEnabled(endRelay, Args{}) {
	}
}

// inexactInput notes the claims that have come. Only its beliefs show that the member has left, or was paused.
func (j *Judge) inexactInput() {
	s, step := &j.member, j.work.step
	if m := step.Received; m != nil {
		for _, c := range slices.Concat(m.Claims, m.List) {
			j.hear(c)
		}
		for _, c := range m.List {
			if c.State >= Failed {
				j.hear(doubted(&c, s.own.Name))
			}
		}
	}
	for _, is := range step.Beliefs {
		b := s.belief(is.Name)
		if b == &s.own && is.State == Left && !s.leaving() {
			j.take(leave, Args{})
		}
		if is.State == Unknown && s.beliefs[is.Name] != nil && !slices.Contains(step.Forgotten, is.Name) {
			j.change(is.Name, forget, Args{}) // first, because it may have made room for another
		}
		late := is.Deadline - b.deadline
		if b.reported && is.Incarnation == b.Incarnation && is.State == Suspect && late > 0 && late <= step.Now-j.last {
			j.takeIfEnabled(pause, Args{Late: late})
		}
	}
	if len(step.Beliefs) > 0 {
		j.last = step.Now
	}
}

func (j *Judge) hear(c Claim) {
	if j.heard == nil {
		j.heard = map[string][]Claim{}
	}
	if !slices.ContainsFunc(j.heard[c.Name], func(o Claim) bool { return order(&o, &c) == 0 }) {
		j.heard[c.Name] = append(j.heard[c.Name], c)
	}
}
