package trace

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"reflect"
	"slices"
	"strings"

	"concord/internal/text/usertext"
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
	in := reader{receivers: map[uint64]string{}}
	if err := scan(r, func(e Event, _ int) error { return in.add(e) }); err != nil {
		return nil, err
	}
	return in.events, nil
}

// scan hands on each event with the number of its line, and adds that number to an error.
func scan(r io.Reader, take func(e Event, line int) error) error {
	lines := bufio.NewScanner(usertext.NewReader(r))
	lines.Buffer(nil, maxLine)
	number, empty := 1, true
	for ; lines.Scan(); number++ {
		if err := usertext.Check(lines.Bytes()); err != nil {
			return fmt.Errorf("line %d: %w", number, err)
		}
		e, err := parse(bytes.TrimSpace(bytes.TrimPrefix(lines.Bytes(), []byte("\ufeff")))) // joined files have more marks
		if e != nil {
			empty, err = false, take(*e, number)
		}
		if err != nil {
			return fmt.Errorf("line %d: %w", number, err)
		}
	}
	if err := lines.Err(); err != nil {
		return fmt.Errorf("line %d: %w", number, err)
	}
	if empty {
		return errors.New("the trace has no events")
	}
	return nil
}

// parse returns nil for an empty line, and for a header.
func parse(line []byte) (*Event, error) {
	if len(line) == 0 {
		return nil, nil
	}
	if line[0] != '{' || !json.Valid(line) {
		return nil, errors.New("not one JSON object: a trace has one event on each line, in UTF-8")
	}
	var e Event
	dec := json.NewDecoder(bytes.NewReader(line))
	dec.DisallowUnknownFields()
	err := dec.Decode(&e)
	var h struct{ Trace json.RawMessage }
	var wrong *json.UnmarshalTypeError
	switch {
	case err == nil:
		return &e, nil
	case json.Unmarshal(line, &h) == nil && h.Trace != nil:
		return nil, checkVersion(h.Trace)
	case errors.As(err, &wrong):
		field := wrong.Field[strings.LastIndex(wrong.Field, ".")+1:]
		return nil, fmt.Errorf("%q has the value %s: it must be %s", field, wrong.Value, wantedIn(field, wrong.Type.Kind()))
	}
	return nil, fmt.Errorf(`%w: docs/traces.md lists the fields, and anything else can go into "text"`, err)
}

// checkVersion accepts 1.0 too, which some languages write for any number.
func checkVersion(given json.RawMessage) error {
	var number float64
	if json.Unmarshal(given, &number) == nil && number == version {
		return nil
	}
	return fmt.Errorf(`the trace has format %.40s, and this program reads format %d, whose header is {"trace":%[2]d}`,
		given, version)
}

// wanted describes the JSON value of each kind of field.
var wanted = map[reflect.Kind]string{
	reflect.String: "a string", reflect.Bool: "true or false", reflect.Int: "a whole number",
	reflect.Int64:  "a whole number of nanoseconds",
	reflect.Uint64: "a whole number that is not negative",
	reflect.Slice:  "a list", reflect.Array: "a list", reflect.Struct: "an object", reflect.Map: "an object",
}

// wantedIn describes the JSON value of a field. Only numbers need more than their kind.
func wantedIn(field string, kind reflect.Kind) string {
	switch {
	case kind != reflect.Uint64 || field == "incarnation" || field == "round":
		return wanted[kind]
	case field == "id":
		return "a whole number from 1 on"
	}
	return wanted[kind] + ". Terms and indexes count from 1, and 0 stands for none"
}

type reader struct {
	events    []Event
	receivers map[uint64]string // of the messages so far
}

func (in *reader) add(e Event) error {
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
	case e.Kind != Start && (e.Settings != nil || e.NewDisk || e.Alias != ""):
		return errors.New(`only a start event has "settings", "new_disk" and "alias"`)
	case e.Kind != Start && e.Cluster != "":
		return errors.New(`only a start event has "cluster"`)
	case len(e.Reads)+len(e.Answers) > 0 && (e.Node == "" && e.Kind != Deliver || e.Kind == Drop):
		return errors.New(`"reads" and "answers" belong to an event of their "node"`)
	case e.Status != nil:
		return validateLog("log", e.Status.Log)
	}
	return validateLog("entries", e.Entries)
}

func validateLog(field string, log []Run) error {
	for i, run := range log {
		if run.First > run.Last || i > 0 && run.First != log[i-1].Last+1 {
			return fmt.Errorf(`the runs of %q must ascend without gaps, each from "first" to "last"`, field)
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
