package study

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// The limits of a run with events. Each repetition is an occurrence. MaxDuration also bounds a delay and a disk's time.
const (
	MaxEvents      = 1000
	MaxOccurrences = 100_000
	MaxDuration    = 24 * time.Hour
)

// Scope is what the events of a Setup may refer to.
type Scope struct {
	Hosts int
	Verbs []Verb
	// Roles tells that the cluster has a leader.
	Roles bool
	// Duration is the longest that a run lasts after time zero.
	Duration time.Duration
}

// Check reports the first event that cannot happen, or that exceeds a limit.
func (all Events) Check(in Scope) error {
	switch {
	case len(all) > MaxEvents:
		return fmt.Errorf("there are %d events, and the limit is %d: repeat one, as in '%s'", len(all), MaxEvents,
			verbs[Cut].example)
	case all != nil && in.Duration > MaxDuration:
		return fmt.Errorf("with events, duration may be at most %gh", MaxDuration.Hours())
	}
	var occurrences int64
	for i, e := range all {
		err := all.check(e, in)
		if occurrences += e.Occurrences(in.Duration); err == nil && occurrences > MaxOccurrences {
			err = fmt.Errorf("the events would happen more than %d times: raise every, or lower duration", MaxOccurrences)
		}
		if err != nil {
			if !slices.Contains(in.Verbs, e.Verb) {
				return eventError(i, len(all), e.String(), Crash, err)
			}
			return eventError(i, len(all), e.String(), e.Verb, err)
		}
	}
	return nil
}

func (all Events) check(e Event, in Scope) error {
	stops := func(other Event) bool {
		return (other.Verb == Crash || other.Verb == Kill) && (other.At <= e.At || e.Every > 0)
	}
	switch {
	case !slices.Contains(in.Verbs, e.Verb):
		return fmt.Errorf("this subject has no %s: choose from %s", e.Verb, strings.Join(verbNames(in.Verbs), ", "))
	case e.At >= in.Duration:
		return fmt.Errorf("the run ends at %s: choose an earlier time, or raise duration", inSeconds(in.Duration))
	case e.Time.Max > MaxDuration:
		return fmt.Errorf("its value may be at most %gh", MaxDuration.Hours())
	case e.Verb == Restart && e.NamesCurrentLeader():
		return errors.New("the current leader is never down: let its crash end with for")
	case e.Verb == Restart && !slices.ContainsFunc(all, stops):
		return errors.New("no host is down by then: crash or kill it first")
	case e.Who == e.To && len(e.Who.Hosts(min(in.Hosts, MaxOccurrences), Roles{Follower: 1})) == 1:
		return errors.New("a host has no link to itself: name other hosts at one end")
	}
	return cmp.Or(e.Who.check(in.Hosts, in.Roles && e.Verb != Join), e.peers().check(in.Hosts, in.Roles))
}

// Occurrences is how often the event begins before a time.
func (e Event) Occurrences(before time.Duration) int64 {
	if e.At >= before {
		return 0
	}
	return 1 + int64((before-e.At-1)/cmp.Or(e.Every, before))
}

// BeginsAt tells whether an occurrence of the event begins at a time.
func (e Event) BeginsAt(at time.Duration) bool { return e.Occurrences(at+1) > e.Occurrences(at) }
