package replica

import "errors"

// Floor says where the terms and the indexes of commands continue after [Form] and [Recover]. Other systems may have
// seen higher terms and indexes, as fencing tokens, than a backup or a survivor has. So a restore skips a million
// terms, and more if the Floor is higher still. Form without a backup skips only up to Term and Index.
type Floor struct {
	// Term and Index are at least the highest term and index that were issued, and at most 2^61. The new cluster issues
	// only higher terms and indexes.
	Term, Index uint64
	// SkipIndexes makes a restore skip 10^12 indexes too. Set it if indexes serve as fencing tokens or IDs. If neither
	// SkipIndexes nor Index is set, indexes have no gaps, and a state machine may rely on that.
	SkipIndexes bool
}

const (
	// termStep is a week of failing elections.
	termStep = 1_000_000
	// indexStep is a month of 300,000 commands a second. After 9,000 restores an index still fits into a float64.
	indexStep = 1_000_000_000_000

	// Raft refuses terms from 2^62 on. This bound leaves room for millions of further restores.
	maxFloor = 1 << 61
)

func (f Floor) validate() error {
	if max(f.Term, f.Index) > maxFloor {
		return errors.New("Floor.Term and Floor.Index must be at most 2^61")
	}
	return nil
}

// after returns the floor for a restore of a state, with its steps.
func (f Floor) after(s *summary) Floor {
	if f.Term = max(f.Term, s.Meta.Term+termStep); f.SkipIndexes {
		f.Index = max(f.Index, s.Commands+indexStep)
	}
	return f
}

// raise moves the term and the index of a state ahead. Both stay where each release reads them.
func (f Floor) raise(s *summary) {
	if f.Index > s.Commands {
		s.Gap, s.Commands = gap{From: s.lastCommand(), To: f.Index}, f.Index
	}
	s.Meta.Term = max(s.Meta.Term, f.Term)
}

// gap has the indexes behind From, up to To, which a restore has skipped.
type gap struct{ From, To uint64 }

// lastCommand is the last index that Apply has got. A durable machine that stores nothing for a batch without commands
// still reports it after a restore.
func (s *summary) lastCommand() uint64 {
	if s.Commands == s.Gap.To {
		return s.Gap.From
	}
	return s.Commands
}
