// Package invariants has the properties that hold in every run, one file each. Each sees the nodes' actions as they
// happen, and returns an error at the first one that breaks it.
package invariants

import (
	"fmt"

	"concord/raft"
	"concord/sim/trace"
)

// fingerprint identifies the content of an entry.
func fingerprint(e *raft.Entry) trace.Hash {
	h := trace.New()
	h.Word(uint64(e.Type))
	h.Bytes(e.Data)
	if e.Config != nil {
		h.Text(fmt.Sprint(*e.Config))
	}
	return h
}

// slot is a place in a log: by the Log Matching property its entry is the same wherever it is.
type slot struct{ index, term uint64 }
