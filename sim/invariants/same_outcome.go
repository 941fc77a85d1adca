package invariants

import (
	"fmt"

	"concord/agent/wire"
)

// SameOutcome: the same entry has the same result on every server that applies it: the state machine
// is deterministic.
type SameOutcome struct{ results map[uint64]string }

// Applied tells the result of the entry at an index, as an encoded response.
func (p *SameOutcome) Applied(host string, index uint64, result string) error {
	if p.results == nil {
		p.results = map[uint64]string{}
	}
	if old, ok := p.results[index]; ok && old != result {
		return fmt.Errorf("entry %d has another result at %s than elsewhere:%s", index, host,
			Difference("its result", decoded(result), "the other", decoded(old)))
	}
	p.results[index] = result
	return nil
}

func decoded(response string) any {
	if r, err := wire.DecodeResponse([]byte(response)); err == nil {
		return r.Result
	}
	return response
}
