package endpoint

import (
	"errors"
	"fmt"
	"io"
	"net/http"

	"concord/agent/api/call"
	"concord/agent/api/survey"
	"concord/agent/node/archive"
	"concord/store"
)

// snapshotSlot bounds how many snapshots are saved or restored at once. The function that it returns frees the slot.
func (a *API) snapshotSlot() (func(), error) {
	select {
	case a.snapshots <- struct{}{}:
		return func() { <-a.snapshots }, nil
	default:
		return nil, call.NewError(http.StatusTooManyRequests,
			"Too many snapshots are being saved or restored, try again later")
	}
}

func saveSnapshot(q *request) (any, error) {
	leave, err := q.api.snapshotSlot()
	if err != nil {
		return nil, err
	}
	var saved *archive.Saved
	defer func() {
		if saved == nil || err != nil { // otherwise the download frees the slot
			leave()
		}
	}()
	saved, err = archive.Save(q.ctx(), q.call, q.call.Consistency, q.api.cfg.TempDir)
	if err != nil {
		return nil, archiveFailure(err)
	}
	q.call.NoteRead(saved.First)
	return Download{Type: "application/x-gzip", Write: func(w io.Writer) error {
		defer leave()
		defer saved.Close()
		err := saved.Write(w)
		if err != nil {
			q.api.log.Error("http: failed to stream snapshot out", "from", q.call.Caller.Address, "error", err)
		}
		return err
	}}, nil
}

// restoreSnapshot responds once the whole cluster has the state of the archive in the body. If Concord could not take
// or use everything, the response says what.
func restoreSnapshot(q *request) (any, error) {
	leave, err := q.api.snapshotSlot()
	if err != nil {
		return nil, err
	}
	defer leave()
	body, err := q.Body.Open(q.mayRestore)
	if err != nil {
		return nil, archiveFailure(err)
	}
	q.call.End() // this stops the clock of the timeouts, because the upload may take any time
	state, err := archive.LoadFor(q.ctx(), q.call, body, q.api.cfg.TempDir)
	if err != nil {
		return nil, archiveFailure(err)
	}
	defer state.Close()
	state.Credentials = q.api.cfg.Credentials
	if err := state.Restore(q.ctx(), q.call); err != nil {
		return nil, archiveFailure(err)
	}
	q.api.log.Info("http: restored a snapshot", "from", q.call.Caller.Address, "id", state.ID, "index", state.Index)
	found := survey.Of(state)
	if found.Log(q.api.log, "http"); found.Empty() {
		return nil, nil
	}
	return Raw{Type: "text/plain; charset=utf-8", Bytes: fmt.Appendln(nil, found)}, nil
}

// mayRestore asks the servers before the body is read.
func (q *request) mayRestore() error {
	if !q.api.cfg.ACLs && q.call.RemoteDC == "" {
		return nil
	}
	return archive.Permitted(q.ctx(), q.call)
}

func archiveFailure(err error) error {
	if store.IsFull(err) {
		return call.NewError(http.StatusServiceUnavailable,
			"this agent's disk has no room for a temporary copy of the snapshot: "+
				"free some space, or use another agent ("+err.Error()+")")
	}
	var refused *archive.RequestError
	if errors.As(err, &refused) {
		return call.ErrorOf(refused.Response)
	}
	return err
}
