package sim

import (
	"slices"
	"strings"

	"concord/sim/invariants"
	"concord/spec"
)

// choices are the promises that rest on Concord's timing and extensions, and that a safe variant may give up. A run goes
// on when a waived one is broken, so its check must neither wait for the failure nor hide another check.
var choices = []string{"anti-entropy", "bounded queues", "bystander", "catch-up", "dead is critical", "departure", "duties",
	"events arrive", "expiry", "fresh reads", "goodput", "healthy needs evidence", "lease", "live is healthy", "progress",
	"reachable is healthy", "replication cost", "stable leader", "stable members"}

// Choices returns the checks of whole agents that a variant may waive. They are named after their Failure.Invariant.
func Choices() (rules []*spec.Rule) {
	all := allPromises()
	for _, name := range choices {
		rule := choiceOf(name)
		rule.Text = all[name].text
		rules = append(rules, rule)
	}
	return rules
}

// choiceOf returns the rule by which a variant waives a promise, without its text.
func choiceOf(promise string) *spec.Rule {
	// In walks, "fresh reads" is a safety property. Here it is a bound on time, so its waiver has another name.
	name := strings.ReplaceAll(strings.Replace(promise, "fresh reads", "timely reads", 1), " ", "-")
	return &spec.Rule{Name: name, Kind: spec.Choice}
}

// waives looks at the choices first, because a rule of a specification may have the name of another promise.
func (w *simulation) waives(promise string) bool {
	return slices.Contains(choices, promise) && w.variant.Waived.Has(choiceOf(promise))
}

// checkDeadlines leaves the waived tasks out, because only the first overdue one is reported.
func (x *taskList) checkDeadlines(w *World) {
	x.tasks = slices.DeleteFunc(x.tasks, func(t invariants.Task) bool { return w.waives(t.Promise) })
	w.checks.verify(x.deadlines.Pending(w.Now(), x.tasks))
}

// waiverHint returns a further line if a variant has broken one of the choices. Concord itself has to keep them.
func (f *Failure) waiverHint() string {
	if f.Options.Set+f.Options.Without == "" || !slices.Contains(choices, f.Invariant) {
		return ""
	}
	return "\nIf the variant means to give up this promise, waive it: -without=" + choiceOf(f.Invariant).Name
}
