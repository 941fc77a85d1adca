package audit

import (
	"strings"
	"unicode/utf8"
)

// Outcome is what came of a write. The status does not tell: a check-and-set that fails has 200, and both an invalid
// write and one that may still be applied can have 500.
type Outcome string

// The outcomes.
const (
	Success    Outcome = "success"
	Refused    Outcome = "refused"     // its condition did not hold, such as the index of a check-and-set
	RolledBack Outcome = "rolled-back" // an operation of the transaction was refused
	Denied     Outcome = "denied"      // the client lacks a permission
	Failed     Outcome = "failed"      // it is invalid, or could not be carried out
	Unknown    Outcome = "unknown"     // it may have been applied, or may still be
)

// Subject is something that a write is about.
type Subject struct {
	Kind    string `json:"kind"`
	Name    string `json:"name,omitempty"`
	ID      string `json:"id,omitempty"`
	Node    string `json:"node,omitempty"`    // of a service, check or session
	Service string `json:"service,omitempty"` // the ID of a check's service
	// Verb is the operation on a key, or in a transaction. Otherwise the endpoint tells it.
	Verb    string  `json:"verb,omitempty"`
	Outcome Outcome `json:"outcome,omitempty"` // of an operation of a transaction
}

// Clients choose the subjects, also those without a token. The sizes count bytes of JSON.
const (
	maxSubjects = 128 // as many as a transaction has
	maxName     = 1024
	maxNames    = 32 << 10 // of one record
)

// bound cuts the subjects to size. All names get the same share, so that long ones cannot push out others.
func (r *Response) bound() {
	if more := len(r.Subjects) - maxSubjects; more > 0 {
		r.Subjects, r.Omitted = r.Subjects[:maxSubjects], more
	}
	names, total := []*string{&r.Datacenter}, 0
	for i := range r.Subjects {
		s := &r.Subjects[i]
		names = append(names, &s.Name, &s.ID, &s.Node, &s.Service, &s.Verb)
	}
	used := 0
	for _, name := range names {
		var size int
		if *name, size = shorten(*name, maxName); size > 0 {
			used, total = used+1, total+size
		}
	}
	if total > maxNames {
		for _, name := range names {
			*name, _ = shorten(*name, maxNames/used)
		}
	}
}

// shorten cuts a text that takes more than limit bytes in JSON, and returns at most how many it takes then.
func shorten(text string, limit int) (_ string, size int) {
	for i, r := range text {
		n := utf8.RuneLen(r)
		if r < ' ' || strings.ContainsRune("\"\\<>&\u2028\u2029\ufffd", r) {
			n = len(`\u0000`)
		}
		if size+n > limit {
			return text[:i] + "...", size + len("...")
		}
		size += n
	}
	return text, size
}
