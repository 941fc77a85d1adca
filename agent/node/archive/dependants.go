package archive

import (
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"concord/catalog"
)

// A record with a field that Concord does not have is left out. But no record may come back without what would end it or
// mark it as failed: a service without its check, or a key without the session that would delete it.

var (
	errStrange        = errors.New("Concord does not support its field")
	errSessionMissing = errors.New("its session is not restored, and nothing else would delete the key")
)

// droppedFields names the fields that a check has lost.
type droppedFields []string

// maxDropped bounds droppedFields.
const maxDropped = 16

func (d droppedFields) Error() string {
	return "Concord does not store these fields of a check: " + strings.Join(slices.Sorted(slices.Values(d)), ", ")
}

// skipStrange skips the value of a field that a type does not have.
func (d *decoder) skipStrange(of reflect.Type, name []byte) {
	switch {
	case of == reflect.TypeFor[catalog.HealthCheck](), of == reflect.TypeFor[catalog.CheckDefinition]():
		if len(d.dropped) < maxDropped {
			d.dropped = append(d.dropped, string(name))
		}
	case d.strange == nil && d.Err == nil:
		d.strange = fmt.Errorf("%w: %s", errStrange, name)
	}
	d.Skip(1)
}

// onlyDropped tells whether an error of decode leaves the record usable.
func onlyDropped(err error) bool { return errors.As(err, new(droppedFields)) }

// noteSession remembers a session that would delete its keys, whether or not it is restored.
func (l *load) noteSession(t taken) {
	if t.Type != kindSession || len(t.all) != 1 {
		return
	}
	if s := t.all[0].(*catalog.Session); s.Behavior == catalog.BehaviorDelete {
		l.deleting[s.ID] = true
	}
}

// dropOrphans leaves out the keys of the sessions that are not restored.
func (l *load) dropOrphans() error {
	keys, err := catalog.DropOrphans(l.batch, slices.Sorted(maps.Keys(l.deleting)))
	for _, name := range keys {
		l.miss(kindKV, titleOf(name, ""), errSessionMissing)
	}
	return err
}
