package labstudy

import (
	"testing"

	"github.com/stretchr/testify/require"

	"concord/examples/multipaxos"
	"concord/protocol"
)

func TestBadProtocolsAreRefused(t *testing.T) {
	t.Parallel()
	start := multipaxos.Config{}.Start
	timed := func(protocol.Timeouts) protocol.Protocol { return start }
	for want, protocols := range map[string][]Protocol{
		"needs a Name":              {{Name: "a,b", Start: start}},
		`already a protocol "raft"`: {{Name: "raft", Start: start}},
		`already a protocol "mine"`: {{Name: "mine", Start: start}, {Name: "mine", WithTimeouts: timed}},
		`"neither" needs either`:    {{Name: "neither"}},
		`"both" needs either`:       {{Name: "both", Start: start, WithTimeouts: timed}},
	} {
		_, err := withExamples(protocols)
		require.ErrorContains(t, err, want)
	}
}
