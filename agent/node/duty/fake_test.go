package duty

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/node/clusterid"
	"concord/agent/wire"
	"concord/catalog"
	"concord/internal/prng"
	"concord/swim"
)

// fake is a server without Raft, gossip or a catalog. The test responds to its reads and proposals.
type fake struct {
	*Set
	now       time.Duration
	term      int // 0: it does not lead
	members   []swim.Member
	expected  []swim.Expected
	reads     []read
	proposals []proposal
	lines     []string

	// These hold for every member.
	agent       Agent
	unconfirmed bool
	proof       swim.Proof
	absence     swim.Absence

	foreign     ForeignPool
	asked       [][]swim.Member // of the foreign pool
	otherVoters bool

	token           string // for replication
	knownToAll      uint8
	otherReplicates bool
	forgotRefusals  bool

	gossiped              clusterid.ID // as the primary datacenter
	replaces              []clusterid.ID
	saved                 wire.Primary
	replaying, uninformed bool
}

type read struct {
	*wire.Request
	done func(*wire.Response)
}

type proposal struct {
	cmd  catalog.Command
	done func(*wire.Response)
}

// newFake returns a server that leads, and whose duties have not started yet.
func newFake(cfg Config) (*fake, Leadership) {
	f := &fake{now: time.Hour, term: 1, agent: Agent{Client: true}, proof: swim.Confirmed, token: "replication"}
	f.foreign.Ask = func(members []swim.Member) { f.asked = append(f.asked, members) }
	f.Set = NewSet(cfg, Host{Server: f, Pool: f, Roster: f, Foreign: &f.foreign, Secondary: f, Federation: f,
		Rand:   prng.New(1),
		NewLog: func() bool { return false }, OtherRanges: func() (string, bool) { return "", false }}, false)
	l, _ := f.Leadership()
	return f, l
}

func (f *fake) Now() time.Duration { return f.now }
func (f *fake) Wall() time.Time    { return time.Unix(0, int64(f.now)) }

func (f *fake) Request(req *wire.Request, done func(*wire.Response)) {
	f.reads = append(f.reads, read{req, done})
}

func (f *fake) ReadApplied(q catalog.Query, done func(*wire.Response)) {
	f.Request(&wire.Request{Read: &wire.Read{Query: q}}, done)
}

func (f *fake) Log(_ Level, _, message string, args ...any) {
	f.lines = append(f.lines, fmt.Sprint(message, " ", args))
}

func (f *fake) Leadership() (Leadership, bool) {
	return Leadership{f, fakeTerm{f, f.term}}, f.term != 0
}

func (f *fake) Members() []swim.Member                              { return slices.Clone(f.members) }
func (f *fake) Prove(time.Duration, string) swim.Proof              { return f.proof }
func (f *fake) AbsenceOf(_ time.Duration, _, _ string) swim.Absence { return f.absence }
func (f *fake) Expect(_ time.Duration, nodes []swim.Expected)       { f.expected = nodes }
func (f *fake) Describe(swim.Member) Agent                          { return f.agent }
func (f *fake) Confirmed(swim.Member) bool                          { return !f.unconfirmed }
func (f *fake) ReportTwin(_, second swim.Member)                    { f.Log(Warn, "", "twin", second.Name) }
func (f *fake) ReconcileServers()                                   {}
func (f *fake) SoleVoter() bool                                     { return !f.otherVoters }
func (f *fake) ReplicationToken() string                            { return f.token }
func (f *fake) KnownToAll() uint8                                   { return f.knownToAll }
func (f *fake) OtherReplicatesTokens() bool                         { return f.otherReplicates }
func (f *fake) ForgetRefusals()                                     { f.forgotRefusals = true }

func (f *fake) Member(name string) (swim.Member, bool) {
	if i := slices.IndexFunc(f.members, func(m swim.Member) bool { return m.Name == name }); i >= 0 {
		return f.members[i], true
	}
	return swim.Member{}, false
}

func (f *fake) PrimaryInGossip() (clusterid.ID, []clusterid.ID) { return f.gossiped, f.replaces }
func (f *fake) LogEnd() (term, index uint64, known bool)        { return uint64(f.term), 50, !f.replaying }
func (f *fake) HasAskedOthers() bool                            { return !f.uninformed }
func (f *fake) SavedPrimary() wire.Primary                      { return f.saved }
func (f *fake) SavePrimary(p wire.Primary)                      { f.saved = p }

// IsEpochOf takes the number in an epoch for the name of its cluster.
func (f *fake) IsEpochOf(e catalog.Epoch, id clusterid.ID) bool {
	return id.Unnamed().WithName(fmt.Sprint(e.Cluster)) == id
}

var (
	applied = &wire.Response{Result: &catalog.Result{OK: true}}
	busy    = &wire.Response{Code: wire.Busy, Err: "busy"}
	denied  = &wire.Response{Code: wire.Denied, Err: catalog.ErrNoToken.Error()}
)

// tick goes to the deadline of a duty, runs it, and responds to its reads as answer does.
func (f *fake) tick(d Duty, results ...any) {
	if d.Deadline() == never {
		panic(fmt.Sprintf("%T has no deadline", d))
	}
	f.now = max(f.now, d.Deadline())
	l, _ := f.Leadership()
	d.Tick(l)
	f.answer(results...)
}

// answer responds to the oldest reads. A result is a whole response, or the value that a query has found.
func (f *fake) answer(results ...any) {
	for _, result := range results {
		resp, whole := result.(*wire.Response)
		if !whole {
			resp = &wire.Response{Answer: &catalog.Answer{Value: result}}
		}
		oldest := f.reads[0]
		f.reads = f.reads[1:]
		oldest.done(resp)
	}
}

// decide responds to the oldest proposal, and returns its command.
func (f *fake) decide(resp *wire.Response) catalog.Command {
	oldest := f.proposals[0]
	f.proposals = f.proposals[1:]
	oldest.done(resp)
	return oldest.cmd
}

// publish tells the duties of a change of the state.
func (f *fake) publish(topics ...catalog.Topic) {
	l, _ := f.Leadership()
	f.OnTopics(l, topics)
}

type fakeTerm struct {
	f    *fake
	term int
}

func (t fakeTerm) Lasts() bool { return t.f.term == t.term }

func (t fakeTerm) Propose(cmd catalog.Command, done func(*wire.Response)) {
	t.f.proposals = append(t.f.proposals, proposal{cmd, done})
}

// A duty does not act on a read of an earlier term, even if its server leads again.
func TestAReadEndsWithItsTerm(t *testing.T) {
	t.Parallel()
	for term, proposals := range map[int]int{1: 1, 0: 0, 2: 0} {
		f, l := newFake(Config{})
		f.Gateways.Tick(l)
		f.term = term
		f.answer([]*catalog.ConfigEntry{{Name: "changed"}})
		require.Len(t, f.proposals, proposals, "in term %d", term)
	}
}
