package endpoint

import (
	"fmt"
	"net/http"
	"strconv"
	"strings"

	"concord/agent/api/call"
	"concord/agent/node/archive"
)

func listCopies(q *request) (any, error) {
	all, err := archive.ListCopies(q.ctx(), q.call)
	if err != nil {
		return nil, archiveFailure(err)
	}
	return all, nil
}

func downloadCopy(q *request) (any, error) {
	return q.download(func() (*archive.Saved, error) {
		_, saved, err := q.saveCopy()
		return saved, err
	}, func(*archive.Saved) {})
}

// deleteCopy fails unless all servers have responded, because the copy may have to go for its secrets.
func deleteCopy(q *request) (any, error) {
	index, err := q.copyIndex()
	if err != nil {
		return nil, err
	}
	before, err := archive.DeleteCopy(q.ctx(), q.call, index)
	switch {
	case err != nil:
		return nil, archiveFailure(err)
	case len(before.Failures) > 0:
		return nil, call.NewError(http.StatusInternalServerError, "These servers may still have the copy, and the others "+
			"do not: "+strings.Join(before.Failures, "; "))
	}
	return before.Find(index) != nil, nil
}

func (q *request) copyIndex() (uint64, error) {
	index, err := strconv.ParseUint(q.Arg, 10, 64)
	if err != nil {
		return 0, BadRequest("Invalid index: name a restore that /v1/snapshot/copies lists")
	}
	return index, nil
}

// saveCopy reads the copy that the path names.
func (q *request) saveCopy() (*archive.Copy, *archive.Saved, error) {
	index, err := q.copyIndex()
	if err != nil {
		return nil, nil, err
	}
	q.call.End() // this stops the clock of the timeouts, because a copy may have any size
	all, err := archive.ListCopies(q.ctx(), q.call)
	if err != nil {
		return nil, nil, archiveFailure(err)
	}
	kept := all.Find(index)
	if kept == nil {
		text := fmt.Sprintf("No server has a copy of the state before a restore at index %d", index)
		if len(all.Failures) > 0 {
			text += ", unless one of these has it: " + strings.Join(all.Failures, "; ")
		}
		return nil, nil, call.NewError(http.StatusNotFound, text)
	}
	saved, err := archive.SaveCopy(q.ctx(), q.call, kept, q.api.cfg.TempDir)
	return kept, saved, archiveFailure(err)
}
