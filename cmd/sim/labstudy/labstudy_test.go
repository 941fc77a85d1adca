package labstudy

import (
	"testing"

	"github.com/stretchr/testify/require"

	command "concord/cmd/sim/study"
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
		`"twice" needs either`:      {{Name: "twice", Start: start, Config: multipaxos.Config{}}},
		"must be a struct":          {{Name: "mine", Config: (*multipaxos.Config)(nil)}},
		`setting or option "servers"`: {{Name: "mine", Config: struct {
			multipaxos.Config
			Servers int
		}{}}},
		`setting or option "seeds"`: {{Name: "mine", Config: struct {
			multipaxos.Config
			Seeds int
		}{}}},
		`setting or option "step-down"`: {{Name: "mine", Config: struct {
			multipaxos.Config
			StepDown int
		}{}}},
		`already a column "hash"`: {{Name: "mine", Start: start, Measures: []protocol.Measure{{Name: "hash"}}}},
		`already a column "verdict"`: {{Name: "mine", Config: struct {
			multipaxos.Config
			Verdict bool
		}{}}},
		`already a measure "commit"`:      {{Name: "mine", Start: start, Measures: []protocol.Measure{{Name: "commit"}}}},
		`the measure "../x" needs a Name`: {{Name: "mine", Start: start, Measures: []protocol.Measure{{Name: "../x"}}}},
		`another protocol measures "hops" in ""`: {{Name: "one", Start: start, Measures: []protocol.Measure{{Name: "hops"}}},
			{Name: "two", Start: start, Measures: []protocol.Measure{{Name: "hops", Unit: "ms"}}}},
	} {
		require.ErrorContains(t, subjects(protocols)[1].CheckProtocols(command.OptionNames()...), want)
	}
}

func TestANameNeedsToFitOnlyTheSubjectThatIsStudied(t *testing.T) {
	t.Parallel()
	all := subjects([]Protocol{{Name: "mine", Config: struct {
		multipaxos.Config
		Servers, Fanout int
	}{}}})
	require.Equal(t, []string{"swim", "rapid", "plumtree", "mine"}, all[0].ProtocolNames())
	require.NoError(t, all[0].CheckProtocols(command.OptionNames()...))
	require.ErrorContains(t, all[1].CheckProtocols(), `setting or option "servers"`)
}

// A program that was written before an example existed may have given its own protocol that name.
func TestOwnProtocolReplacesALaterExample(t *testing.T) {
	t.Parallel()
	all := subjects([]Protocol{{Name: "chain", Start: multipaxos.Config{}.Start, Reads: "its own way"}})
	var reads []string
	for _, p := range all[1].Protocols {
		if p.Name == "chain" {
			reads = append(reads, p.Reads)
		}
	}
	require.Equal(t, []string{"its own way"}, reads)
}
