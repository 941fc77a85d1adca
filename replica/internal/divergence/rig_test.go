package divergence

import (
	"fmt"
	"strings"
	"testing"
	"time"
	"unicode"

	"github.com/stretchr/testify/require"

	"concord/raft"
)

const timeout, heartbeat, patience = time.Second, time.Second / 10, 10 * time.Second

// In these tests, entry 1 has a command whose result may differ between servers, and entry 2 has the leader's stamp of it.
const x, y, z = "x", "y", "z"

// sumOf is the sum of entry 1 if it has this result.
func sumOf(result string) uint64 {
	s := newSums(0)
	s.add([]Result{command(1, result)})
	sum, _ := s.between(0, 1)
	return sum
}

func command(index uint64, result string) Result {
	return Result{Index: index, Receipt: []byte(result)}
}

// stampOf is the stamp of entry 1 by the leader of term 1, whose result this was.
func stampOf(result string) Checksum { return Checksum{Term: 1, To: 1, Sum: sumOf(result)} }

// verdictFor replaces the stamp of entry 1.
func verdictFor(result string, round uint64) Checksum {
	return Checksum{Term: 1, To: 1, Sum: sumOf(result), Round: round}
}

// firstRun is entries 1 and 2 at a server.
func firstRun(own, leaders string) []Result {
	return []Result{command(1, own), {Index: 2, Stamp: stampOf(leaders)}}
}

// configOf has a server for each letter. A capital is a nonvoter.
func configOf(letters string) (config raft.Configuration) {
	for _, letter := range letters {
		server := raft.Server{ID: raft.ID(unicode.ToLower(letter)), Suffrage: raft.Voter}
		if unicode.IsUpper(letter) {
			server.Suffrage = raft.Nonvoter
		}
		config.Servers = append(config.Servers, server)
	}
	return config
}

// rig is the driver of one Core. At first, a leads in term 1.
type rig struct {
	*Core
	now  time.Duration
	view View
	out  Output // of the last Tick
}

func newRig(self raft.ID, members string) *rig {
	config := configOf(members)
	r := &rig{Core: &Core{cfg: Config{Self: self, ElectionTimeout: timeout, HeartbeatInterval: heartbeat, Patience: patience}},
		view: View{Term: 1, Leader: "a", Leads: self == "a", Members: config.Servers, Newest: config}}
	r.restart(0, Recollection{}, 0)
	return r
}

// restart keeps the verdicts, and loads a state at an index.
func (r *rig) restart(lastIndex uint64, state Recollection, index uint64) []Effect {
	r.Core = New(r.cfg, r.verdicts, lastIndex)
	return r.Load(r.now, state, index)
}

func (r *rig) tick() []Effect {
	view := r.view
	if !r.NeedsVoters() {
		view.Newest, view.Responding = raft.Configuration{}, nil
	}
	r.out = r.Tick(r.now, view)
	return r.out.Effects
}

// step is an input, and what it must lead to in the words of describe.
type step struct {
	do   input
	want string
}

type input func(*rig) string

// script is a row of a table: the inputs of one server, and their effects.
type script struct {
	self    raft.ID
	members string
	steps   []step
}

func play(t *testing.T, scripts map[string]script) {
	t.Parallel()
	for name, s := range scripts {
		t.Run(name, func(t *testing.T) {
			r := newRig(s.self, s.members)
			for i, step := range s.steps {
				require.Equal(t, step.want, step.do(r), "step %d", i+1)
			}
		})
	}
}

func describe(effects []Effect) string {
	var words []string
	for _, effect := range effects {
		word := strings.TrimPrefix(fmt.Sprintf("%T", effect), "divergence.")
		switch e := effect.(type) {
		case Doubt:
			word += " " + describeChecksum(e.Against)
		case Save:
			word += " " + describeChecksum(e.Verdict)
		case Poll:
			word += " " + string(e.To)
		case Announce:
			word += " " + string(e.To)
		case Depose:
			word += fmt.Sprintf(" %s in term %d", e.Leader, e.Term)
		case Respond:
			word += fmt.Sprintf(" %s known=%t progress=%d verdicts=%d", resultOf(e.Vote.Sum), e.Vote.Known, e.Vote.Progress,
				len(e.Verdicts))
		case Stop:
			word += map[bool]string{true: " outvoted", false: " undecided"}[e.Outvoted]
		}
		words = append(words, word)
	}
	return strings.Join(words, ", ")
}

// describeChecksum returns the result and the round, such as "x/0".
func describeChecksum(c Checksum) string { return fmt.Sprintf("%s/%d", resultOf(c.Sum), c.Round) }

func resultOf(sum uint64) string {
	for _, result := range []string{x, y, z} {
		if sumOf(result) == sum {
			return result
		}
	}
	return "?"
}

func apply(run ...Result) input {
	return func(r *rig) string { return describe(r.Applied(r.now, run, 0)) }
}

func applyFirst(own, leaders string) input { return apply(firstRun(own, leaders)...) }

// tick lets time pass first. Its description ends with "disputed" if the output says so.
func tick(after time.Duration) input {
	return func(r *rig) string {
		r.now += after
		words := describe(r.tick())
		if r.out.Disputed {
			return strings.TrimPrefix(words+"; disputed", "; ")
		}
		return words
	}
}

func receive(m Message) input {
	return func(r *rig) string { return describe(r.Receive(r.now, m, 7)) }
}

func vote(from raft.ID, result string) input {
	return receive(Message{From: from, Vote: &Vote{To: 1, Known: true, Sum: sumOf(result)}})
}

func polled(by raft.ID, result string) input {
	return receive(Message{From: by, Poll: true, Vote: &Vote{To: 1, Known: true, Sum: sumOf(result)}})
}

func learn(verdicts ...Checksum) input { return receive(Message{From: "c", Verdicts: verdicts}) }

func restart(lastIndex uint64, state Recollection, index uint64) input {
	return func(r *rig) string { return describe(r.restart(lastIndex, state, index)) }
}

// just is a step without effects.
func just(f func(*rig)) step { return step{func(r *rig) string { f(r); return "" }, ""} }

var saved = just(func(r *rig) { r.Saved() })

// recalled is what a durable machine's folder knows after a run.
func recalled(run ...Result) Recollection {
	r := Recollection{Sums: newSums(0)}
	r.Add(run)
	return r
}
