package trace

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
)

const (
	// version is that of the file format. The first line of a file names it.
	version = 1
	// maxLine bounds a line, in bytes.
	maxLine = 16 << 20
)

type header struct {
	Trace int `json:"trace"`
}

// Write writes a trace: a header, and one JSON object a line for each event.
func Write(w io.Writer, events []Event) error {
	out := bufio.NewWriter(w)
	enc := json.NewEncoder(out)
	enc.SetEscapeHTML(false)
	if err := enc.Encode(header{version}); err != nil {
		return err
	}
	for i := range events {
		if err := enc.Encode(&events[i]); err != nil {
			return err
		}
	}
	return out.Flush()
}

// Read reads what Write writes. It refuses unknown fields, and events that do not fit the earlier ones. The header may
// be missing.
func Read(r io.Reader) ([]Event, error) {
	lines := bufio.NewScanner(r)
	lines.Buffer(nil, maxLine)
	in := reader{receivers: map[uint64]string{}}
	number := 1
	for ; lines.Scan(); number++ {
		line := bytes.TrimSpace(bytes.TrimPrefix(lines.Bytes(), []byte("\ufeff")))
		if len(line) == 0 {
			continue
		}
		if err := in.add(line); err != nil {
			return nil, fmt.Errorf("line %d: %w", number, err)
		}
	}
	if err := lines.Err(); err != nil {
		return nil, fmt.Errorf("line %d: %w", number, err)
	}
	if len(in.events) == 0 {
		return nil, errors.New("the trace has no events")
	}
	return in.events, nil
}

type reader struct {
	events    []Event
	receivers map[uint64]string // of the messages so far
}

func (in *reader) add(line []byte) error {
	if line[0] != '{' || !json.Valid(line) {
		return errors.New("not one JSON object: a trace has one event on each line, in UTF-8")
	}
	var h struct{ Trace *int }
	if len(in.events) == 0 && json.Unmarshal(line, &h) == nil && h.Trace != nil {
		if *h.Trace != version {
			return fmt.Errorf("the trace has format %d, and this program reads format %d", *h.Trace, version)
		}
		return nil
	}
	var e Event
	dec := json.NewDecoder(bytes.NewReader(line))
	dec.DisallowUnknownFields()
	if err := dec.Decode(&e); err != nil {
		return err
	}
	if err := errors.Join(e.validate(), in.link(&e)); err != nil {
		return err
	}
	in.events = append(in.events, e)
	return nil
}

var kinds = []Kind{Send, Deliver, Drop, Timer, Sync, Crash, Start, Note, State, Violation}

func (e *Event) validate() error {
	switch {
	case !slices.Contains(kinds, e.Kind):
		return fmt.Errorf("unknown kind %q: use one of %v", e.Kind, kinds)
	case e.Node == "" && !slices.Contains([]Kind{Deliver, Drop, Note, Violation}, e.Kind):
		return fmt.Errorf(`a %s event needs "node"`, e.Kind)
	case (e.Kind == Send) != (e.Peer != ""):
		return errors.New(`a send event needs "peer", and no other kind has it`)
	case (e.Kind == Send || e.Kind == Deliver || e.Kind == Drop) != (e.ID != 0):
		return errors.New(`send, deliver and drop events need a positive "id", and no other kind has it`)
	case (e.Kind == State) != (e.Status != nil):
		return errors.New(`a state event needs "status", and no other kind has it`)
	case e.Kind != Violation && len(e.Nodes)+len(e.Events)+len(e.Values) > 0:
		return errors.New(`only a violation has "nodes", "events" and "values"`)
	case e.First > e.Last:
		return errors.New(`"first" is greater than "last"`)
	case e.Status != nil:
		return validateLog(e.Status.Log)
	}
	return nil
}

func validateLog(log []Run) error {
	for i, run := range log {
		if run.First > run.Last || i > 0 && run.First != log[i-1].Last+1 {
			return errors.New(`the runs of "log" must ascend without gaps, each from "first" to "last"`)
		}
	}
	return nil
}

// link checks the references of an event to earlier ones, and completes a missing receiver.
func (in *reader) link(e *Event) error {
	to, sent := in.receivers[e.ID]
	switch ends := e.ID != 0 && (e.Kind == Deliver || e.Kind == Drop); {
	case e.Time < 0 || len(in.events) > 0 && e.Time < in.events[len(in.events)-1].Time:
		return errors.New(`"t" is negative, or less than on the line before: sort the events by time`)
	case slices.ContainsFunc(e.Events, func(at int) bool { return at < 0 || at >= len(in.events) }):
		return fmt.Errorf(`"events" must be positions of earlier events, from 0 to %d`, len(in.events)-1)
	case e.Kind == Send && sent:
		return fmt.Errorf("message %d was already sent: give each message its own id", e.ID)
	case e.Kind == Send:
		in.receivers[e.ID] = e.Peer
	case ends && !sent:
		return fmt.Errorf("message %d was not sent on an earlier line", e.ID)
	case ends && e.Node != "" && e.Node != to:
		return fmt.Errorf("message %d was sent to %q, not to %q", e.ID, to, e.Node)
	case ends:
		e.Node = to
	}
	return nil
}
