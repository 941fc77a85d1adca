package httpapi

import (
	"errors"
	"fmt"
	"net/http"

	"concord/api/survey"
	"concord/node/archive"
	"concord/store"
)

// room bounds how many snapshots are saved or restored at once. The function that it returns makes room for the next.
func (s *Server) room() (func(), error) {
	select {
	case s.archives <- struct{}{}:
		return func() { <-s.archives }, nil
	default:
		return nil, &status{http.StatusTooManyRequests, "Too many snapshots are being saved or restored, try again later"}
	}
}

func saveSnapshot(q *request) (any, error) {
	leave, err := q.s.room()
	if err != nil {
		return nil, err
	}
	defer leave()
	saved, err := archive.Save(q.r.Context(), q, q.level, q.s.cfg.TempDir)
	if err != nil {
		return nil, archiveFailure(err)
	}
	defer saved.Close()
	q.setReadHeaders(saved.First)
	q.w.Header().Set("Content-Type", "application/x-gzip")
	if err := saved.Write(q.w); err != nil {
		q.s.log.Error("http: failed to stream snapshot out", "from", q.r.RemoteAddr, "error", err)
		panic(http.ErrAbortHandler) // how net/http is told that the body must not look complete
	}
	return alreadyAnswered{}, nil
}

// restoreSnapshot answers once the whole cluster has the state of the archive in the body. If Concord could not take
// or use everything, the answer says what.
func restoreSnapshot(q *request) (any, error) {
	leave, err := q.s.room()
	if err != nil {
		return nil, err
	}
	defer leave()
	if q.s.cfg.ACLs || q.dc != "" {
		if err := q.mayRestore(); err != nil {
			return nil, archiveFailure(err)
		}
	}
	if b, ok := q.r.Body.(*body); ok {
		b.limit = 0 // it may be large
	} else if now := clock(); q.conn != nil { // a short one, whose client would count as late while the restore runs
		q.r.Body = &body{ReadCloser: q.r.Body, c: q.conn, due: now, left: now}
	}
	q.release() // this stops the clock of the timeouts, because the upload may take any time
	state, err := archive.LoadFor(q.r.Context(), q, q.r.Body, q.s.cfg.TempDir)
	if err != nil {
		return nil, archiveFailure(err)
	}
	defer state.Close()
	state.Credentials = q.s.cfg.Credentials
	if err := state.Restore(q.r.Context(), q); err != nil {
		return nil, archiveFailure(err)
	}
	q.s.log.Info("http: restored a snapshot", "from", q.r.RemoteAddr, "id", state.ID, "index", state.Index)
	found := survey.Of(state)
	if found.Log(q.s.log, "http"); found.Empty() {
		return nil, nil
	}
	q.w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	fmt.Fprintln(q.w, found)
	return alreadyAnswered{}, nil
}

// mayRestore asks the servers before the body is read. The time that they take is not the client's delay.
func (q *request) mayRestore() error {
	if c := q.conn; c != nil && c.lateSince.Swap(0) != 0 {
		defer c.startDeadline(c.of.within(c.of.read))
	}
	return archive.Permitted(q.r.Context(), q)
}

func archiveFailure(err error) error {
	if store.IsFull(err) {
		return &status{http.StatusServiceUnavailable, "this agent's disk has no room for a temporary copy of the " +
			"snapshot: free some space, or use another agent (" + err.Error() + ")"}
	}
	var refused *archive.RequestError
	if errors.As(err, &refused) {
		return responseError(refused.Response)
	}
	return err
}
