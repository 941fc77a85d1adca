package endpoint

import (
	"fmt"
	"io"
	"strconv"

	"concord/agent/api/survey"
	"concord/agent/node/archive"
)

// UndoHeader has the index by which a restore can be undone. It is missing if no server has kept a copy.
const UndoHeader = "X-Concord-Undo"

// RestorePreview is what a restore would do.
type RestorePreview struct {
	archive.Preview
	Report string `json:",omitempty"` // What the restore itself would respond.
}

func restoreSnapshot(q *request) (any, error) { return q.withUpload(q.restore) }

// previewRestore has a route of its own, because Consul and earlier releases would ignore a parameter, and restore.
func previewRestore(q *request) (any, error) { return q.withUpload(q.preview) }

func (q *request) withUpload(use func(*archive.State) (any, error)) (any, error) {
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
	return q.withState(body, func(state *archive.State) (any, error) {
		state.Overwrite = q.Params.Get("overwrite")
		return use(state)
	})
}

// mayRestore asks the servers before the body is read.
func (q *request) mayRestore() error {
	if !q.api.cfg.ACLs && q.call.RemoteDC == "" {
		return nil
	}
	return archive.Permitted(q.ctx(), q.call)
}

func (q *request) withState(from io.Reader, use func(*archive.State) (any, error)) (any, error) {
	state, err := archive.LoadFor(q.ctx(), q.call, from, q.api.cfg.TempDir)
	if err != nil {
		return nil, archiveFailure(err)
	}
	defer state.Close()
	state.Credentials = q.api.cfg.Credentials
	state.Options = archive.Options{ReviveTokens: q.has("revive-tokens"), AllowNoCopy: q.has("allow-no-copy")}
	if q.api.cfg.ACLs {
		state.Caller = q.agent().Token()
	}
	return use(state)
}

// restore responds once the whole cluster has the state. If Concord could not take or use everything, the response says
// what.
func (q *request) restore(state *archive.State) (any, error) {
	if err := state.Restore(q.ctx(), q.call); err != nil {
		return nil, archiveFailure(err)
	}
	facts := []any{"from", q.call.Caller.Address, "id", state.ID, "index", state.Index}
	if state.Copy != nil {
		q.addHeader(UndoHeader, strconv.FormatUint(state.Copy.Index, 10))
		facts = append(facts, "undo", state.Copy.Index)
	}
	q.api.log.Info("http: restored a snapshot", facts...)
	found := survey.Of(state)
	if found.Log(q.api.log, "http"); found.Empty() {
		return nil, nil
	}
	return Raw{Type: "text/plain; charset=utf-8", Bytes: fmt.Appendln(nil, found)}, nil
}

func (q *request) preview(state *archive.State) (any, error) {
	p, err := state.Preview(q.ctx(), q.call)
	if err != nil {
		return nil, archiveFailure(err)
	}
	return RestorePreview{*p, survey.Of(state).String()}, nil
}

// undoRestore restores the copy of a replaced state.
func undoRestore(q *request) (any, error) {
	leave, err := q.api.snapshotSlot()
	if err != nil {
		return nil, err
	}
	defer leave()
	kept, saved, err := q.saveCopy()
	if err != nil {
		return nil, err
	}
	from, to := io.Pipe()
	written := make(chan struct{})
	go func() {
		defer close(written)
		to.CloseWithError(saved.Write(to))
		saved.Close() // the restore needs the space
	}()
	defer func() { from.Close(); <-written }()
	return q.withState(from, func(state *archive.State) (any, error) {
		if state.Undoes = kept.Index; q.has("dry-run") {
			return q.preview(state)
		}
		return q.restore(state)
	})
}
