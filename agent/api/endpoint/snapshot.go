package endpoint

import (
	"errors"
	"io"
	"net/http"

	"concord/agent/api/call"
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
	confirms, err := q.flag("confirm")
	if err != nil {
		return nil, err
	}
	return q.download(func() (*archive.Saved, error) {
		saved, err := archive.Save(q.ctx(), q.call, q.call.Consistency, q.api.cfg.TempDir)
		if err == nil {
			q.call.NoteRead(saved.First)
		}
		return saved, archiveFailure(err)
	}, func(saved *archive.Saved) {
		if !confirms && !q.Head {
			q.noteDownload(saved.Meta.Index)
		}
	})
}

// download sends the archive that save has read. It calls completed if the client has taken all of it.
func (q *request) download(save func() (*archive.Saved, error), completed func(*archive.Saved)) (any, error) {
	leave, err := q.api.snapshotSlot()
	if err != nil {
		return nil, err
	}
	var saved *archive.Saved
	defer func() {
		if saved == nil { // otherwise the download frees the slot
			leave()
		}
	}()
	if saved, err = save(); err != nil {
		return nil, err
	}
	return Download{Type: "application/x-gzip", Write: func(w io.Writer) error {
		defer leave()
		defer saved.Close()
		err := saved.Write(w)
		if err != nil {
			q.api.log.Error("http: failed to stream snapshot out", "from", q.call.Caller.Address, "error", err)
		} else if q.ctx().Err() == nil {
			completed(saved)
		}
		return err
	}}, nil
}

func archiveFailure(err error) error {
	if store.IsFull(err) {
		return call.NewError(http.StatusServiceUnavailable,
			"this agent's disk has no room for a temporary copy of the snapshot: "+
				"free some space, or use another agent ("+err.Error()+")")
	}
	if refusal, ok := errors.AsType[archive.Refusal](err); ok {
		return call.NewError(http.StatusConflict, refusal.Error())
	}
	var refused *archive.RequestError
	if errors.As(err, &refused) {
		return call.ErrorOf(refused.Response)
	}
	return err
}
