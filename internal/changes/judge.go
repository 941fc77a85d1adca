package changes

import (
	"errors"
	"fmt"
	"strings"
)

// Kind is what a line or note claims about the behaviour of the release before.
type Kind int

const (
	// Compatible claims that what worked still works.
	Compatible Kind = iota
	// Correction claims that only a wrong result is gone.
	Correction
	// Break admits that a right result is gone.
	Break
)

// Script says how the runs of a script have to end.
type Script struct {
	Before string // the release before that of its line or note
	Kind   Kind
	// BothHalves tells that it must check the wrong result, and also the nearest user for whom that result was right.
	BothHalves bool
}

// Run is how a script has ended.
type Run struct {
	Code   int
	Output string
	// Verdicts has a line from the prelude for each check, such as "wrong holds" or "right fails".
	Verdicts string
}

func (r Run) has(verdict string) bool { return strings.Contains(r.Verdicts, verdict) }

// Judge returns what is wrong with a run. changed tells that the program is of a later release than s.Before.
func (s Script) Judge(changed bool, r Run) error {
	failed := r.has("fails")
	switch {
	case r.Code != 0:
		return fmt.Errorf("the script fails with the exit code %d", r.Code)
	case failed && strings.Contains(r.Output, "command not found"):
		return errors.New("a check fails, but a program is missing too")
	case !r.has("wrong") && (s.BothHalves || s.Kind == Correction):
		return errors.New(`the script has run no check with "wrong"`)
	case !r.has("right") && (s.BothHalves || s.Kind == Break):
		return errors.New(`the script has run no check with "right"`)
	case failed && !changed:
		return errors.New("a check fails with the release before the change, so no user had that result")
	case !changed:
		return nil
	case s.Kind == Compatible && failed:
		return errors.New("a check fails, but the note claims neither a correction nor a break")
	case s.Kind != Compatible && r.has("wrong holds"):
		return errors.New("the wrong result is still there")
	case s.Kind == Correction && r.has("right fails"):
		return errors.New("a right result is gone: serve that user too, or call the note a break if security forbids it")
	case s.Kind == Break && !r.has("right fails"):
		return errors.New("no right result is gone, so the note is no break")
	}
	return nil
}
