package divergence

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/raft"
)

// scene says how the servers come to entries 1 and 2. Each string has a letter for each server that it applies to.
type scene struct {
	members string
	results string // of the members, in their order; the first is the leader's

	replaying string // have restarted with the entries in their logs
	allowing  string // have AllowDivergence
	silent    string // are down, or of a release that knows no polls

	outvoted, undecided string // stop, for these reasons
	waits               bool   // the undecided stop only at their deadlines
	deposed             bool   // the leader is ordered to transfer its leadership
}

func TestWhoStops(t *testing.T) {
	t.Parallel()
	for name, s := range map[string]scene{
		"nobody differs":              {members: "abcN", results: "xxxx"},
		"a follower":                  {members: "abc", results: "xyx", outvoted: "b"},
		"the leader":                  {members: "abc", results: "yxx", outvoted: "a", deposed: true},
		"a nonvoter":                  {members: "abcN", results: "xxxy", outvoted: "n"},
		"the leader and a nonvoter":   {members: "abcN", results: "yxxy", outvoted: "an", deposed: true},
		"nonvoters make no majority":  {members: "abcMN", results: "xyxyy", outvoted: "bmn"},
		"a sole voter is right":       {members: "aMN", results: "yxx", outvoted: "mn"},
		"two followers of five":       {members: "abcde", results: "xyyxx", outvoted: "bc"},
		"two of five with the leader": {members: "abcde", results: "yyxxx", outvoted: "ab", deposed: true},
		"two of five, differently":    {members: "abcde", results: "yzxxx", outvoted: "ab", deposed: true},

		"a tie of two":      {members: "ab", results: "xy", undecided: "b"},
		"a tie of four":     {members: "abcd", results: "xxyy", undecided: "cd"},
		"all three differ":  {members: "abc", results: "xyz", undecided: "bc"},
		"a mere plurality":  {members: "abcde", results: "xyyzx", undecided: "bcd"},
		"three of four win": {members: "abcd", results: "yxxx", outvoted: "a", deposed: true},

		"the third is silent":       {members: "abc", results: "yxx", silent: "c", undecided: "b", waits: true},
		"a majority needs no other": {members: "abcde", results: "yxxxx", silent: "e", outvoted: "a", deposed: true},
		"a silent nonvoter":         {members: "abN", results: "xyy", silent: "n", undecided: "b"},
		"a leader of concord.4":     {members: "abc", results: "yxx", silent: "a", deposed: true},

		"all replay, and misread":      {members: "abc", results: "xyy", replaying: "abc", undecided: "bc"},
		"one of the majority replays":  {members: "abc", results: "yxx", replaying: "c", undecided: "bc"},
		"witnesses clear a replay":     {members: "abcde", results: "yxxxx", replaying: "e", outvoted: "a", deposed: true},
		"witnesses outvote a replay":   {members: "abc", results: "xxy", replaying: "c", outvoted: "c"},
		"a verdict outvotes a replay":  {members: "abc", results: "yxx", replaying: "a", outvoted: "a", deposed: true},
		"a rollout outvotes no leader": {members: "abc", results: "xyy", allowing: "bc"},
		"who allows it still votes":    {members: "abc", results: "yxx", allowing: "c", outvoted: "a", deposed: true},
		"a leader that allows it":      {members: "abc", results: "yxx", allowing: "a", deposed: true},
	} {
		t.Run(name, func(t *testing.T) {
			w := s.start()
			for ; w.now < 3*patience; w.now += heartbeat {
				w.round()
			}
			require.Equal(t, s.deposed, w.deposed)
			for id, r := range w.rigs {
				stop, stopped := w.stops[id]
				require.Equal(t, has(s.outvoted+s.undecided, id), stopped, "whether %s stops", id)
				require.Equal(t, has(s.outvoted, id), stop.Outvoted, "whether %s is outvoted", id)
				if stopped {
					require.Equal(t, s.waits, w.stoppedAt[id] >= patience, "whether %s waits", id)
				} else {
					require.True(t, w.released[id], "%s shows its results", id)
					require.False(t, r.out.Disputed, id)
				}
			}
		})
	}
}

func has(letters string, id raft.ID) bool { return strings.Contains(letters, string(id)) }

// world passes the messages between the cores of a scene. A message takes one round.
type world struct {
	now       time.Duration
	members   []raft.Server
	rigs      map[raft.ID]*rig
	inboxes   map[raft.ID][]Message
	released  map[raft.ID]bool
	stops     map[raft.ID]Stop
	stoppedAt map[raft.ID]time.Duration
	deposed   bool
}

func (s scene) start() *world {
	w := &world{members: configOf(s.members).Servers, rigs: map[raft.ID]*rig{}, inboxes: map[raft.ID][]Message{},
		released: map[raft.ID]bool{}, stops: map[raft.ID]Stop{}, stoppedAt: map[raft.ID]time.Duration{}}
	for i, member := range w.members {
		if has(s.silent, member.ID) {
			continue
		}
		r := newRig(member.ID, s.members)
		r.cfg.AllowDivergence = has(s.allowing, member.ID)
		if has(s.replaying, member.ID) {
			r.restart(2, Recollection{}, 0)
		}
		w.rigs[member.ID] = r
		w.carryOut(member.ID, "", r.Applied(0, firstRun(s.results[i:i+1], s.results[:1]), 0))
	}
	return w
}

// round gives each server its messages and a Tick. A server that has stopped still responds, as if its messages were
// under way, so that the outcome does not depend on the order of the servers.
func (w *world) round() {
	inboxes := w.inboxes
	w.inboxes = map[raft.ID][]Message{}
	for _, member := range w.members {
		r := w.rigs[member.ID]
		if r == nil {
			continue
		}
		r.now = w.now
		for _, m := range inboxes[member.ID] {
			w.carryOut(member.ID, m.From, r.Receive(w.now, m, 0))
		}
		if _, stopped := w.stops[member.ID]; !stopped {
			w.carryOut(member.ID, "", r.tick())
		}
	}
}

func (w *world) carryOut(self, sender raft.ID, effects []Effect) {
	for _, effect := range effects {
		switch e := effect.(type) {
		case Release:
			w.released[self] = true
		case Poll:
			w.inboxes[e.To] = append(w.inboxes[e.To], Message{From: self, Poll: true, Vote: &e.Vote})
		case Respond:
			w.inboxes[sender] = append(w.inboxes[sender], Message{From: self, Vote: &e.Vote, Verdicts: e.Verdicts})
		case Announce:
			w.inboxes[e.To] = append(w.inboxes[e.To], Message{From: self, Verdicts: e.Verdicts})
		case Save:
			w.rigs[self].Saved()
		case Depose:
			w.deposed = true
		case Stop:
			w.stops[self], w.stoppedAt[self] = e, w.now
		}
	}
}
