package replica

import (
	"errors"
	"fmt"
)

// Floor says where the terms and the indexes of commands continue after [Form] and [Recover]. Other systems may have
// seen higher ones, as fencing tokens, than a backup or a survivor has. So a restore skips a million terms and 10^12
// indexes, and more if the Floor is higher still. Form without a backup skips only up to the Floor.
type Floor struct {
	// Term and Index are the highest that were issued, or more, up to 2^61. The new cluster issues only higher ones.
	Term, Index uint64
	// NoStep skips only up to Term and Index. Set it for a machine that needs indexes without gaps.
	NoStep bool
}

const (
	// termStep is a week of failing elections.
	termStep = 1_000_000
	// indexStep is a month of 300,000 commands a second. After 9,000 restores an index still fits into a float64.
	indexStep = 1_000_000_000_000

	// Raft refuses terms from 2^62 on. These bounds leave room for further restores, and for the time after them.
	maxFloor   = 1 << 61
	maxStepped = maxFloor + maxFloor/2
)

func (f Floor) validate() error {
	if max(f.Term, f.Index) > maxFloor {
		return errors.New("Floor.Term and Floor.Index must be at most 2^61")
	}
	return nil
}

// raise moves the term and the index of a state ahead. Both stay where each release reads them.
func (f Floor) raise(s *summary) error {
	term, index := s.Meta.Term, s.Commands
	if !f.NoStep {
		if max(term, index) > maxStepped {
			return fmt.Errorf("the term %d or the index %d is too high to skip any: set Floor.NoStep", term, index)
		}
		term, index = term+termStep, index+indexStep
	}
	if index = max(index, f.Index); index > s.Commands {
		s.Gap = gap{From: s.lastCommand(), To: index}
	}
	s.Meta.Term, s.Commands = max(term, f.Term), index
	return nil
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
