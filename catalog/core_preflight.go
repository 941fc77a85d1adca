package catalog

import (
	"concord/catalog/acl"
	"concord/internal/field"
)

// Preflight applies commands in their order without keeping their changes, to find those that cannot read what they
// need: []error. The later ones run as if those were left out. Unlike a Weighing it also expires records of the
// history and drops graves. Only a leader asks that, and itself alone. So a Preflight is in no message.
type Preflight struct {
	// Format is the format level of the data, and Index that of the first command.
	Format   uint8
	Index    uint64
	Commands []Command
	Origins  []Origin
}

func (*Preflight) Fields(*field.Coder)               {}
func (*Preflight) topics() []Topic                   { return nil }
func (*Preflight) effort() Effort                    { return Light }
func (*Preflight) redact(s *redactor, value any) any { return s.demand(value, acl.ACL, acl.Write, "") }

func (q *Preflight) run(r *reader) Answer {
	state, index := &overlay{base: unwritable{View: r.view}}, q.Index
	failures := make([]error, len(q.Commands))
	for i, cmd := range q.Commands {
		changes := &overlay{base: state}
		if _, _, failures[i] = ApplyAt(q.Format, changes, index, q.Origins[i], cmd, nil); failures[i] == nil {
			r.fail(changes.commit())
			index++
		}
	}
	return Answer{Value: failures}
}
