package catalog

import (
	"concord/catalog/acl"
	"concord/catalog/level"
)

// Trial finds out what a client would hear that may not do something: *Result, nil if it may. It decides by the rules of
// this release, whatever the format level of the data. Only the leader asks that, and itself alone. So a Trial is in no
// message.
type Trial struct{ Guarded }

func (*Trial) topics() []Topic                   { return nil }
func (*Trial) effort() Effort                    { return Light }
func (*Trial) redact(s *redactor, value any) any { return s.demand(value, acl.ACL, acl.Write, "") }

func (t *Trial) run(r *reader) Answer {
	a := &applier{reader: *r, format: level.Newest, beforeLog: true}
	refused := t.refuse(a)
	if refused == nil {
		refused = a.permitCode(t.Command)
	}
	r.fail(a.err)
	return Answer{Value: refused}
}
