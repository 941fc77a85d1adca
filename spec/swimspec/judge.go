// Package swimspec judges the steps of one member of a SWIM pool. Its actions and rules are those of ../swim.qnt.
//
// Each rule needs only what the member itself has received and sent. So a judge needs no view of the pool, and does not
// trust other members: a member that acts rightly on a false claim is right. User events, queries, coordinates, digests
// and the results of proofs are not specified.
//
// The actions are in precedence.go, suspicion.go, refutation.go, identity.go, probes.go, responses.go, gossip.go and
// report.go. judge_input.go takes those that an input demands. This file finds those that explain the rest of a Step.
package swimspec

import (
	"fmt"
	"slices"
	"time"

	"concord/spec"
)

// Actions are all actions of the specification.
var Actions = []*spec.Action[Member, Args]{
	accept, mergeList, forceLeave, letGo, retire, forget,
	suspect, confirm, expire, pause, noteRefusal, canvass, countWitness, failKilled,
	start, refute, retag, leave, meetRival, outbid,
	challenge, hearRival, giveWay, denyID,
	startProbe, askHelpers, skipHelpers, takeAck, takeNack, takeRefusal, endProbe,
	sendAck, relayPing, forwardAck, sendNack, endRelay, ignore, gossip, announce, believe, report,
}

// Judge follows one member through all its lives.
type Judge struct {
	spec.Record
	member Member
	// If the steps are not Exact, a belief may show a claim that came earlier. heard has these by name.
	heard map[string][]Claim
	last  time.Duration // of the last such step with beliefs
	work  work
}

// work is what a judge needs only within a step.
type work struct {
	step      *Step
	args      Args     // of the present action, kept here to spare an allocation for each
	held      []Claim  // that the member has replaced, or has made of what it received
	replaced  []belief // kept only if a rule is waived
	forgotten []string // the rest of Step.Forgotten

	metRival      bool // in a claim of this step
	mayHaveOutbid bool // before a later claim of this step
}

// NewJudge returns the judge of a member whose first step is yet to come. That one must have Step.Started.
func NewJudge(name string) *Judge { return &Judge{Record: spec.Record{Node: name}} }

// Watched appends the names whose beliefs the next step may change without a claim about them.
func (j *Judge) Watched(names []string) []string {
	names = append(append(names, j.member.own.Name), j.member.timed...)
	if p := &j.member.probe; p.Waiting {
		names = append(names, p.target)
	}
	return names
}

// Judge returns the violation if this is the member's first wrong step, or else nil. It keeps the tags of the step's
// claims, and nothing else.
func (j *Judge) Judge(step *Step) *spec.Violation {
	if step.Started == nil && j.member.size == 0 || !j.Begin() {
		return nil
	}
	j.work = work{step: step, held: j.work.held[:0], forgotten: step.Forgotten}
	if step.Started != nil {
		j.take(start, Args{Start: step.Started})
		j.heard = nil
	}
	switch {
	case j.Violation() != nil:
	case j.member.settings.Exact:
		j.input()
		j.explainBeliefs()
		j.followBeliefs()
		j.outputs()
		j.compareBeliefs()
		j.take(report, Args{Status: &step.Status})
	default:
		j.inexactInput()
		j.explainBeliefs()
		j.compareBeliefs()
	}
	v := j.Violation()
	if v != nil {
		v.Detail = j.describe()
	}
	return v
}

func (j *Judge) with(a *Args) *Args {
	w := &j.work
	w.args = *a
	w.args.Now, w.args.Latest, w.args.Ticked = w.step.Now, w.step.Latest, w.step.Ticked
	return &w.args
}

func (j *Judge) take(act *action, a Args) {
	if j.Violation() == nil { // otherwise the arguments of the refused action stay for describe
		act.Take(&j.Record, &j.member, j.with(&a))
	}
}

func (j *Judge) enabled(act *action, a Args) bool {
	return j.Violation() == nil && act.Enabled(&j.Record, &j.member, j.with(&a))
}

// takeIfEnabled is for the actions that a member must take whenever it can.
func (j *Judge) takeIfEnabled(act *action, a Args) bool {
	enabled := j.enabled(act, a)
	if enabled {
		j.take(act, a)
	}
	return enabled
}

// change takes an action that replaces the claim about a name. The member may have sent the old one before, and a
// suspicion under the name of any of its authors.
func (j *Judge) change(name string, act *action, a Args) {
	old := j.member.belief(name)
	j.work.held = append(j.work.held, old.Claim)
	if len(j.Waived) > 0 {
		j.work.replaced = append(j.work.replaced, *old)
	}
	for _, author := range old.authors {
		j.work.held = append(j.work.held, doubted(&old.Claim, author))
	}
	a.Name = name
	j.take(act, a)
}

func (j *Judge) explainBeliefs() {
	s, step := &j.member, j.work.step
	for _, name := range j.work.forgotten {
		j.change(name, forget, Args{Late: step.Late, Expelled: step.AskedToExpel})
	}
	for i := range step.Beliefs {
		switch is := &step.Beliefs[i]; {
		case is.Name != s.own.Name:
			j.explain(is)
		case is.Incarnation > s.own.Incarnation:
			j.followRefutation(is)
			j.change(is.Name, outbid, Args{Claim: &is.Claim})
		}
	}
	if j.work.mayHaveOutbid { // as after the action outbid, whatever has followed it
		s.health = -1
	}
}

// explain takes the actions that lead to a belief which the input has not demanded. If none is enabled, the one that
// comes closest names the rule.
func (j *Judge) explain(is *Belief) {
	s, step, b := &j.member, j.work.step, j.member.belief(is.Name)
	switch {
	case s.settings.Exact && is.State == Left && b.State == Left && is.Incarnation == b.Incarnation && is.ID > b.ID:
		j.change(is.Name, retire, Args{Claim: &is.Claim}) // another node has left under its former name, too
		return
	case is.State == b.State && is.Incarnation == b.Incarnation:
		if is.State == Suspect && is.Confirmations >= len(b.authors) && s.settings.Exact {
			j.explainConfirmation(is)
		}
		return
	case s.settings.Exact && b.news != 0 && (is.State == Unknown || order(&is.Claim, &b.Claim) < 0):
		return // it has left something out, which believe will tell
	case is.State == Unknown:
		j.change(is.Name, forget, Args{})
		return
	}
	if c := j.source(is); c != nil {
		j.change(is.Name, accept, Args{Claim: c, Handled: true})
		b = s.belief(is.Name)
	}
	own := b.State != Unknown && is.Incarnation == b.Incarnation && is.State > b.State
	switch {
	case is.State == b.State && is.Incarnation == b.Incarnation:
	case is.State == Left && !s.settings.Exact && (own || b.State == Unknown): // operators and IDs are not known
		c := Claim{Name: is.Name, State: Left, Incarnation: is.Incarnation, ID: b.ID}
		j.change(is.Name, forceLeave, Args{Claim: &c})
	case is.State == Left && !is.forced():
		j.change(is.Name, retire, Args{Claim: &is.Claim})
	case own && is.State == Suspect:
		j.change(is.Name, suspect, Args{Addr: step.Refused})
	case own && is.State == Failed && b.refusedFirst != 0:
		j.change(is.Name, failKilled, Args{})
	case own && is.State == Failed:
		j.change(is.Name, expire, Args{})
	default:
		j.change(is.Name, accept, Args{Claim: &is.Claim})
	}
}

func (j *Judge) explainConfirmation(is *Belief) {
	step := j.work.step
	if step.Refused.IsValid() {
		j.change(is.Name, suspect, Args{Addr: step.Refused})
	} else if c := j.received(func(c *Claim) bool { return c.Name == is.Name && c.State == Suspect }); c != nil {
		j.take(confirm, Args{Claim: c})
	}
}

// source returns the received claim that a belief comes from, or that the member's own accusation builds on; nil: none.
func (j *Judge) source(is *Belief) (best *Claim) {
	b := j.member.belief(is.Name)
	if j.member.settings.Exact {
		if is.State == Failed && b.present() && is.Incarnation >= b.Incarnation {
			return nil // accept would have taken a piggybacked claim, and one in a list only starts a suspicion
		}
		return j.received(func(c *Claim) bool { return c.Name == is.Name && order(c, &is.Claim) == 0 })
	}
	heard := j.heard[is.Name]
	for i := range heard {
		c := &heard[i]
		leads := c.State == is.State || c.State < is.State && (b.State == Unknown || c.Incarnation > b.Incarnation)
		final := !j.member.settings.Rejoin && c.State == Failed && is.State == Failed &&
			is.Incarnation == b.Incarnation && c.Incarnation < b.Incarnation
		sameNode := c.ID == is.ID || c.ID == "" || is.ID == "" // a trace may leave IDs out
		if (c.Incarnation == is.Incarnation && leads && sameNode || final) && (best == nil || c.State >= best.State) {
			best = c
		}
	}
	return best
}

// received returns the first claim of the step's message that matches, or nil.
func (j *Judge) received(matches func(*Claim) bool) *Claim {
	if m := j.work.step.Received; m != nil {
		for _, claims := range [...][]Claim{m.Claims, m.List} {
			for i := range claims {
				if matches(&claims[i]) {
					return &claims[i]
				}
			}
		}
	}
	return nil
}

// outputs judges the claims that the member has sent, and the events that it has given its driver.
func (j *Judge) outputs() {
	s, step := &j.member, j.work.step
	for i := range step.Sent {
		for _, claims := range [...][]Claim{step.Sent[i].Claims, step.Sent[i].List} {
			for k := range claims {
				c := &claims[k]
				same := func(o *Claim) bool {
					return o.Name == c.Name && order(o, c) == 0 && (c.State != Suspect || o.From == c.From)
				}
				handled := !same(&s.belief(c.Name).Claim) &&
					(j.received(same) != nil || slices.ContainsFunc(j.work.held, func(o Claim) bool { return same(&o) }))
				j.take(gossip, Args{Claim: c, Handled: handled})
			}
		}
	}
	for _, e := range step.Events {
		if forgotten := slices.Contains(step.Forgotten, e.Name); !forgotten || s.beliefs[e.Name] != nil {
			j.take(announce, Args{Event: e, Handled: forgotten})
		}
	}
}

func (j *Judge) compareBeliefs() {
	step := j.work.step
	for i := range step.Beliefs {
		is, sent := &step.Beliefs[i], 0
		if b := j.member.belief(is.Name); is.Turn == 0 && (b.turn > 0 || b.news != 0) {
			for k := range step.Sent {
				if slices.ContainsFunc(step.Sent[k].Claims, func(c Claim) bool { return c.Name == is.Name }) {
					sent++
				}
			}
		}
		j.take(believe, Args{Belief: is, Count: sent})
	}
}

// describe says what the step was about. The member's state is that before the action which was refused.
func (j *Judge) describe() (text string) {
	s, step, a := &j.member, j.work.step, &j.work.args
	name := a.Name
	if a.Claim != nil {
		name, text = a.Claim.Name, fmt.Sprintf("The claim is %v by %q. ", a.Claim, a.Claim.From)
	} else if a.Belief != nil {
		name = a.Belief.Name
	}
	if b := s.belief(name); name != "" {
		text += fmt.Sprintf("By the specification it takes %s for %v/%d, with the deadline %v and the accusers %v. ",
			name, b.State, b.Incarnation, b.deadline, b.authors)
	}
	if i := slices.IndexFunc(step.Beliefs, func(b Belief) bool { return b.Name == name }); i >= 0 {
		is := &step.Beliefs[i]
		text += fmt.Sprintf("It says %v, with the deadline %v and %d confirmations. ", &is.Claim, is.Deadline,
			is.Confirmations)
	}
	if m := step.Received; m != nil {
		text += fmt.Sprintf("It has received %s from %q for %q. ", m.Type, m.From, m.Target)
	}
	if a.Status != nil {
		text += fmt.Sprintf("By the specification it has the size %d, the health %d and the probe %+v. It says %+v. ",
			s.size, s.health, s.probe.Probe, *a.Status)
	}
	return text + fmt.Sprintf("Its clock shows %v.", step.Now)
}
