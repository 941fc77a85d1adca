package endpoint

import "concord/catalog"

// undo asks to take back the change of a config entry, a policy or a role.
type undo struct {
	// Index is that of the change, as the history of the datacenter lists it.
	Index uint64
	// DryRun only reports what would change.
	DryRun bool
}

// undone is the response to an undo.
type undone struct {
	// Index is that of the undo, by which it can be undone in turn. A dry run has none.
	Index uint64 `json:",omitempty"`
	catalog.Undone
}

func undoChange(q *request) (any, error) {
	var in undo
	if err := q.decodeWithDryRun(&in, &in.DryRun); err != nil {
		return nil, err
	}
	if in.DryRun {
		q.call.IgnoreKey() // it writes nothing, so it must not use up an idempotency key
	}
	if err := q.refuseBlockedUndo(in.Index); err != nil {
		return nil, err
	}
	return q.sendUndo(in)
}

func (q *request) sendUndo(in undo) (undone, error) {
	done, index, err := writeHistory[catalog.Undone](q, &catalog.Undo{Index: in.Index, DryRun: in.DryRun})
	if err != nil {
		return undone{}, err
	}
	if done.Error != nil {
		return undone{}, historyError(done.Error)
	}
	return undone{index, *done}, nil
}
