package subscribe

import (
	"bytes"
	"cmp"
	"slices"
	"strings"

	"concord/agent/daemon/consulagents/pb"
	"concord/catalog"
)

// Fields of an Event, of an EventBatch, and of a ServiceHealthUpdate.
const (
	eventIndex, endOfSnapshot, newSnapshotToFollow, eventBatch, serviceHealth = 1, 2, 3, 4, 10

	batchEvents = 1

	updateOp, updateInstance = 1, 2
	opDeregister             = 1
)

// batchSize is where a list is cut into several messages, in bytes. Older agents take 4 MiB at most.
const batchSize = 1 << 20

// encoding is a list of instances with its registrations.
type encoding struct {
	instances []*catalog.CheckServiceNode
	list      fields
}

// registrations encodes instances as an EventBatch, in the order of their names. This one form serves for all: it is
// what a new subscriber gets, and two of them are compared without decoding more than names.
//
// Most changes concern one instance. The others are then the very records of the earlier list, and keep their bytes.
func registrations(list []*catalog.CheckServiceNode, trust *catalog.Trust, earlier encoding) fields {
	old, rest := slices.Clone(earlier.instances), earlier.list
	list = slices.Clone(list)
	slices.SortFunc(old, bySentNames)
	slices.SortFunc(list, bySentNames)
	events := make([]fields, len(list))
	for n, i := range list {
		for ; events[n] == nil && len(old) > 0 && bySentNames(old[0], i) <= 0; old = old[1:] {
			var event fields
			if event, rest = rest.Cut(); old[0] == i {
				events[n] = event
			}
		}
		if events[n] == nil {
			events[n] = withUpdate(nil, fields{}.With(updateInstance, checkServiceNode(i, trust)))
		}
	}
	return slices.Concat(events...)
}

// bySentNames is the order of byNames, before encoding.
func bySentNames(a, b *catalog.CheckServiceNode) int {
	if a == b {
		return 0
	}
	if order := strings.Compare(pb.ValidText(a.Node.Node), pb.ValidText(b.Node.Node)); order != 0 {
		return order
	}
	return strings.Compare(pb.ValidText(a.Service.ID), pb.ValidText(b.Service.ID))
}

func withUpdate(f, update fields) fields {
	return f.With(batchEvents, fields{}.With(serviceHealth, update))
}

func instanceOf(event fields) fields {
	return event.Message(batchEvents).Message(serviceHealth).Message(updateInstance)
}

func byNames(a, b fields) int {
	nodeA, idA := namesOf(a)
	nodeB, idB := namesOf(b)
	return cmp.Or(bytes.Compare(nodeA, nodeB), bytes.Compare(idA, idB))
}

// changes is the EventBatch that leads from some registrations to others. Removals come last, so that a client which
// has read a part does not lack both the old and the new instances.
func changes(from, to fields) fields {
	var added, removed fields
	for len(from) > 0 || len(to) > 0 {
		old, restFrom := from.Cut()
		now, restTo := to.Cut()
		order := 0
		switch {
		case bytes.Equal(old, now):
			from, to = restFrom, restTo
			continue
		case old == nil:
			order = 1
		case now == nil:
			order = -1
		default:
			order = byNames(instanceOf(old), instanceOf(now))
		}
		if order < 0 {
			removed = withUpdate(removed, fields{}.WithUint(updateOp, opDeregister).
				With(updateInstance, onlyNames(instanceOf(old))))
		} else {
			added, to = append(added, now...), restTo
		}
		if order <= 0 {
			from = restFrom
		}
	}
	return append(added, removed...)
}

// cutBatch splits off as many events as go into one message.
func cutBatch(batch fields) (first, rest fields) {
	if len(batch) <= batchSize {
		return batch, nil
	}
	for rest = batch; len(rest) > 0 && len(batch)-len(rest) < batchSize; {
		_, rest = rest.Cut()
	}
	return batch[:len(batch)-len(rest)], rest
}

// sendBatch sends events. Only the last message has the new index, so that blocking reads at the client return when
// all have come.
func (c *call) sendBatch(batch fields, before, after uint64) error {
	for len(batch) > 0 {
		first, rest := cutBatch(batch)
		index := after
		if batch = rest; len(rest) > 0 {
			index = before
		}
		if err := c.send(fields{}.WithUint(eventIndex, index).Head(eventBatch, len(first)), first); err != nil {
			return err
		}
	}
	return nil
}

// sendSnapshot replaces what a client has. It knows something if it has named an index.
func (c *call) sendSnapshot(list fields, index uint64, knows bool) error {
	if knows {
		if err := c.send(fields{}.WithBool(newSnapshotToFollow, true)); err != nil {
			return err
		}
	}
	if err := c.sendBatch(list, index, index); err != nil {
		return err
	}
	return c.send(fields{}.WithUint(eventIndex, index).WithBool(endOfSnapshot, true))
}
