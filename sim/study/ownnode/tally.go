package ownnode

import (
	"fmt"
	"math"
	"time"

	"concord/protocol"
	"concord/sim/study"
)

// Counts has what nodes have sent and measured. Its zero value is empty. A node on sockets sends it to the study.
type Counts struct {
	// Types is by the type of the messages, and Measures by the name of the protocol's own measure.
	Types    map[string]*Traffic
	Measures map[string]*Sample
}

// Traffic counts messages.
type Traffic struct{ Messages, Bytes int }

// Sample sums up values.
type Sample struct {
	Count    int
	Sum, Max float64
}

// Tally counts for one run.
type Tally struct {
	counts Counts
	listed map[string]protocol.Summary
}

// NewTally returns a tally that accepts the measures of a protocol. own is nil for a built-in protocol.
func NewTally(own *study.Protocol) *Tally {
	t := &Tally{listed: map[string]protocol.Summary{}}
	for i := 0; own != nil && i < len(own.Measures); i++ {
		t.listed[own.Measures[i].Name] = own.Measures[i].Summary
	}
	return t
}

// maxTypes bounds the columns of a protocol whose messages do not begin with their type. Further types are otherType.
const maxTypes = 64

// Sent counts a message. TypeOf gives the type for a user's protocol.
func (t *Tally) Sent(messageType string, bytes int) { t.addTraffic(messageType, Traffic{1, bytes}) }

func (t *Tally) addTraffic(messageType string, more Traffic) {
	c := &t.counts
	sum := c.Types[messageType]
	if sum == nil && len(c.Types) >= maxTypes {
		messageType, sum = otherType, c.Types[otherType]
	}
	if sum == nil {
		sum = add(&c.Types, messageType, Traffic{})
	}
	sum.Messages, sum.Bytes = sum.Messages+more.Messages, sum.Bytes+more.Bytes
}

func add[T any](to *map[string]*T, name string, first T) *T {
	if *to == nil {
		*to = map[string]*T{}
	}
	(*to)[name] = &first
	return &first
}

// Measure counts a value of the protocol's own measure.
func (t *Tally) Measure(name string, value float64) error {
	if _, listed := t.listed[name]; !listed {
		return fmt.Errorf("it measures %q, which its protocol does not list: add that name to Protocol.Measures", name)
	}
	if math.IsNaN(value) || math.IsInf(value, 0) {
		return fmt.Errorf("it measures %v for %q, and a value must be finite", value, name)
	}
	t.addSample(name, Sample{1, value, value})
	return nil
}

func (t *Tally) addSample(name string, more Sample) {
	if s := t.counts.Measures[name]; s != nil {
		*s = Sample{s.Count + more.Count, s.Sum + more.Sum, max(s.Max, more.Max)}
	} else {
		add(&t.counts.Measures, name, more)
	}
}

// Take returns the counts, and begins again. A subject calls it at time zero, to leave out the warm-up.
func (t *Tally) Take() (counts Counts) {
	counts, t.counts = t.counts, Counts{}
	return counts
}

// Add adds what Take has returned in another process.
func (t *Tally) Add(counts Counts) {
	for messageType, traffic := range counts.Types {
		t.addTraffic(messageType, *traffic)
	}
	for name, sample := range counts.Measures {
		t.addSample(name, *sample)
	}
}

// Report adds the counts of so long a time to the values of a run. It divides the messages and bytes by per, such as by
// the seconds, so that they have the unit of the subject's measures messages and bytes.
func (t *Tally) Report(values map[string]float64, measured time.Duration, per float64) {
	for messageType, traffic := range t.counts.Types {
		values[study.OfType("messages", messageType)] = float64(traffic.Messages) / per
		values[study.OfType("bytes", messageType)] = float64(traffic.Bytes) / per
	}
	for name, summary := range t.listed {
		var s Sample
		if counted := t.counts.Measures[name]; counted != nil {
			s = *counted
		}
		switch {
		case summary == protocol.Sum:
			values[name] = s.Sum
		case summary == protocol.Rate:
			values[name] = s.Sum / measured.Seconds()
		case s.Count == 0:
		case summary == protocol.Mean:
			values[name] = s.Sum / float64(s.Count)
		default:
			values[name] = s.Max
		}
	}
}
