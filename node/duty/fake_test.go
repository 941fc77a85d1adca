package duty

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/catalog"
	"concord/swim"
	"concord/wire"
)

// fake is a server without Raft, gossip or a catalog. The test responds to its reads and proposals.
type fake struct {
	*Set
	Pool
	Roster
	now       time.Duration
	term      int // 0: it does not lead
	members   []swim.Member
	reads     []func(*wire.Response)
	proposals []proposal
	lines     []string
}

type proposal struct {
	cmd  catalog.Command
	done func(*wire.Response)
}

// newFake returns a server that leads, and whose duties have not started yet.
func newFake(cfg Config) (*fake, Leadership) {
	f := &fake{now: time.Hour, term: 1}
	f.Set = NewSet(cfg, Host{Server: f, Pool: f, Roster: f, Foreign: &ForeignPool{}}, false)
	l, _ := f.Leadership()
	return f, l
}

func (f *fake) Now() time.Duration { return f.now }
func (f *fake) Wall() time.Time    { return time.Unix(0, int64(f.now)) }

func (f *fake) Request(_ *wire.Request, done func(*wire.Response)) { f.reads = append(f.reads, done) }

func (f *fake) Log(_ Level, _, message string, args ...any) {
	f.lines = append(f.lines, fmt.Sprint(message, " ", args))
}

func (f *fake) Leadership() (Leadership, bool) {
	return Leadership{f, fakeTerm{f, f.term}}, f.term != 0
}

func (f *fake) Members() []swim.Member   { return f.members }
func (*fake) Describe(swim.Member) Agent { return Agent{Client: true} }
func (*fake) Confirmed(swim.Member) bool { return true }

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
		f.reads[0](&wire.Response{Answer: &catalog.Answer{Value: []*catalog.ConfigEntry{{Name: "changed"}}}})
		require.Len(t, f.proposals, proposals, "in term %d", term)
	}
}
