package spec

import (
	"fmt"
	"slices"
	"strings"

	"concord/internal/text/typo"
)

// Kind says what depends on a rule.
type Kind string

const (
	// Safety marks a rule without which a guarantee can fail, unless something else takes its place.
	Safety Kind = "safety"
	// Choice marks a rule that serves progress or economy, or that is one of several safe designs.
	Choice Kind = "choice"
)

// Sentence explains the kind to the reader of a violation.
func (k Kind) Sentence() string {
	if k == Choice {
		return "This rule is Concord's choice, and a variant may waive it."
	}
	return "This is a rule of safety."
}

// Waivers are the rules that a node may break. A waiver only permits: a node that keeps the rule is still right.
type Waivers []*Rule

// Waive looks the names up in the lists of rules.
func Waive(names []string, lists ...[]*Rule) (waivers Waivers, err error) {
	rules := slices.Concat(lists...)
	for _, name := range names {
		i := slices.IndexFunc(rules, func(r *Rule) bool { return r.Name == name })
		if i < 0 {
			return nil, unknownRule(name, rules)
		}
		if !slices.Contains(waivers, rules[i]) {
			waivers = append(waivers, rules[i])
		}
	}
	return waivers, nil
}

func unknownRule(name string, rules []*Rule) error {
	var known []string
	for _, r := range rules {
		known = append(known, r.Name)
	}
	if meant := typo.Nearest(name, known); meant != "" {
		return fmt.Errorf("unknown rule %q: did you mean %q?", name, meant)
	}
	return fmt.Errorf("unknown rule %q: `spec -rules` lists those of each protocol. A safety property cannot be waived, "+
		"and a check of whole agents only where they run", name)
}

// Has tells whether the rule is waived.
func (w Waivers) Has(rule *Rule) bool {
	return slices.ContainsFunc(w, func(r *Rule) bool { return r.Name == rule.Name })
}

// String names each rule with its kind.
func (w Waivers) String() string {
	var names []string
	for _, r := range w {
		names = append(names, fmt.Sprintf("%s (%s)", r.Name, r.Kind))
	}
	return strings.Join(names, ", ")
}

// Following sets how the state follows a node that breaks the waived rule, where the action's effect does not do that.
func (g *Guard[S, A]) Following(follow func(*S, *A)) *Guard[S, A] {
	g.follow = follow
	return g
}

// MootIf sets when an action that breaks the waived rule has nothing to act on. The rest of it is then left out.
func (g *Guard[S, A]) MootIf(moot func(*S, *A) bool) *Guard[S, A] {
	g.moot = moot
	return g
}

// Excuse follows the node if the rule is waived and does not hold, and tells whether it did.
func (g *Guard[S, A]) Excuse(r *Record, s *S, a *A) bool {
	if !r.Waived.Has(&g.Rule) || g.Holds(s, a) {
		return false
	}
	if r.Tally != nil {
		count(&r.Tally.Waived, g.Name, 1)
	}
	if g.follow != nil {
		g.follow(s, a)
	}
	return true
}

// NeedsWaiver tells whether the action is refused, but only by waived rules. A node may then have taken it or not.
func (act *Action[S, A]) NeedsWaiver(r *Record, s *S, a *A) (needs bool) {
	if len(r.Waived) == 0 {
		return false
	}
	for _, g := range act.Guards {
		if g.Holds(s, a) {
			continue
		}
		if needs = true; !r.Waived.Has(&g.Rule) || g.moot != nil && g.moot(s, a) {
			return false
		}
	}
	return needs
}

// verdict returns the first rule that does not hold and is not waived.
func (act *Action[S, A]) verdict(r *Record, s *S, a *A) (refusal *Rule, moot bool) {
	for _, g := range act.Guards {
		switch {
		case g.Holds(s, a):
		case !g.Excuse(r, s, a):
			return &g.Rule, false
		case g.moot != nil && g.moot(s, a):
			return nil, true
		}
	}
	return nil, false
}
