package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"
)

// A scenario is one file: how to start an agent, and a conversation with it.
type scenario struct {
	About  string            `json:"about"`
	Config string            `json:"config,omitempty"` // HCL, beside the ports that replay chooses
	Args   []string          `json:"args,omitempty"`   // further flags of agent -dev
	Vars   map[string]string `json:"vars,omitempty"`   // ${name} in requests and answers
	Token  string            `json:"token,omitempty"`  // to ask whether the agent is ready
	Steps  []*step           `json:"steps"`
}

// A step is one request with its recorded answer, or a pause. Exactly one of Do, DNS, CLI, Wait and Sleep is set.
type step struct {
	ID      string            `json:"id,omitempty"`
	Do      string            `json:"do,omitempty"`   // "PUT /v1/kv/a?flags=1"
	DNS     string            `json:"dns,omitempty"`  // "web.service.consul SRV"
	CLI     []string          `json:"cli,omitempty"`  // arguments, with CONSUL_HTTP_ADDR set
	Wait    string            `json:"wait,omitempty"` // a request repeated until Until holds
	Sleep   string            `json:"sleep,omitempty"`
	Headers map[string]string `json:"headers,omitempty"`
	Body    json.RawMessage   `json:"body,omitempty"`  // JSON body
	Raw     string            `json:"raw,omitempty"`   // any other body, or standard input of CLI
	EDNS    uint16            `json:"edns,omitempty"`  // advertised UDP size, 0 for none
	Env     map[string]string `json:"env,omitempty"`   // for CLI
	Until   *until            `json:"until,omitempty"` // for Wait
	Save    map[string]string `json:"save,omitempty"`  // variable: JSON pointer into the answer, or header:NAME
	Ignore  []string          `json:"ignore,omitempty"`
	Only    []string          `json:"only,omitempty"`      // JSON pointers to all that is recorded of the body
	Any     bool              `json:"unordered,omitempty"` // lists at any depth are sorted before they are compared
	Count   bool              `json:"count,omitempty"`     // of DNS records only the number counts
	Note    string            `json:"note,omitempty"`
	Answer  *answer           `json:"answer,omitempty"`
}

// An until is the condition for a repeated request: a status, and a value at a JSON pointer ("" means: is there).
type until struct {
	Status  int    `json:"status,omitempty"`
	Pointer string `json:"pointer,omitempty"`
	Equals  string `json:"equals,omitempty"`
	Within  string `json:"within,omitempty"`
}

// An answer is what came back. JSON holds a body that is JSON, Text any other.
type answer struct {
	Status  int               `json:"status,omitempty"`
	Headers map[string]string `json:"headers,omitempty"`
	JSON    json.RawMessage   `json:"json,omitempty"`
	Text    string            `json:"text,omitempty"`
	Exit    *int              `json:"exit,omitempty"`
	Out     string            `json:"stdout,omitempty"`
	Err     string            `json:"stderr,omitempty"`
	RCode   string            `json:"rcode,omitempty"`
	Flags   string            `json:"flags,omitempty"`
	Records map[string]any    `json:"records,omitempty"` // section: sorted records, TTL included
}

func load(path string) (*scenario, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	var s scenario
	data = devPattern.ReplaceAll(data, []byte("$${version}"))
	data = buildPattern.ReplaceAll(data, []byte("$1$${build}"))
	d := json.NewDecoder(bytes.NewReader(data))
	d.DisallowUnknownFields()
	if err := d.Decode(&s); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	for i, st := range s.Steps {
		if st.ID == "" {
			st.ID = fmt.Sprintf("%d", i+1)
		}
	}
	return &s, nil
}

// save writes the scenario so that a person can read it: one step a few lines, short values on one line.
func (s *scenario) save(path string) error {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	e.SetIndent("", " ")
	if err := e.Encode(s); err != nil {
		return err
	}
	return os.WriteFile(path, b.Bytes(), 0o644)
}

// playFile plays a file against an agent of its own. If the conversation cannot go on, the rest of the steps count as
// different.
func playFile(o options, path string) report {
	s, err := load(path)
	if err != nil {
		return report{err: err}
	}
	var r report
	a, err := start(o.bin, s)
	if err == nil {
		defer a.stop()
		a.skip = o.skip
	}
	r.err = err
	for _, st := range s.Steps {
		var lines []string
		if r.err == nil {
			lines, r.err = a.step(o, st)
		}
		if r.err != nil {
			lines = []string{"not played to its end: " + r.err.Error()}
		}
		if !o.record && (st.Answer == nil || !strings.Contains(st.ID, o.only)) && (st.Wait == "" || len(lines) == 0) {
			continue
		}
		title := slices.DeleteFunc([]string{st.ID, st.Do, st.DNS, strings.Join(st.CLI, " ")}, func(s string) bool { return s == "" })
		r.steps = append(r.steps, result{st.ID, strings.Join(title, " | "), lines})
	}
	if o.record && r.err == nil {
		r.err = s.save(path)
	}
	return r
}

// step does one step. The error says that the conversation cannot go on.
func (a *agent) step(o options, st *step) (lines []string, err error) {
	if st.Sleep != "" {
		d, err := time.ParseDuration(st.Sleep)
		if err == nil {
			time.Sleep(d)
		}
		return nil, err
	}
	got, err := a.play(st)
	switch {
	case err != nil && st.Wait != "":
		return []string{err.Error()}, nil
	case err != nil || st.Wait != "":
		return nil, err
	case o.record:
		st.Answer = a.abstract(got, st)
		return nil, nil
	case st.Answer == nil:
		return nil, nil
	}
	return a.compare(st, got, o.extra), nil
}
