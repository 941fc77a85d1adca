package sim

import (
	"concord/agent/wire"
	"concord/catalog"
)

// useRecorder does what each server's daemon does: it reports that tokens were used. It does not ask first whether they
// exist, whether they are due, or whether the history is on.
type useRecorder struct{ loop }

func useRecorders(w *World) []actor {
	if !w.Options.ACLs || !w.Options.History {
		return nil
	}
	x := &useRecorder{}
	x.loop = w.newLoop("use recorder", "use recorder", 200*ms, 2*second, x.next)
	return []actor{x}
}

func (x *useRecorder) next() {
	uses := &catalog.UseTokens{}
	for _, secret := range []string{managementSecret, issuedSecret, "", "unknown"} {
		if x.rng.Chance(1, 2) {
			uses.Fingerprints = append(uses.Fingerprints, catalog.Fingerprint(secret))
		}
	}
	x.w.askAny(x.rng, command(uses), func(*wire.Response) { x.later() })
}

// usesAreQuiet checks an applied command. A use wakes nobody, and has no effect while the history is off.
func (c *checkers) usesAreQuiet(cmd catalog.Command, index uint64, topics []catalog.Topic, ok, history bool) {
	if _, is := cmd.(*catalog.UseTokens); is && (len(topics) > 0 || ok && !history) {
		c.w.fail("history", "the use of tokens at index %d touches %v, and the history is on: %v", index, topics, history)
	}
}
