package endpoint

import (
	"encoding/json"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/google/uuid"

	"concord/agent/api/call"
	"concord/catalog"
)

// pastQuery is the query of a request with ?at.
func (q *request) pastQuery() (*catalog.PastQuery, error) {
	at, err := pastMoment("at", q.Params.Get("at"))
	list := q.has("keys") || q.has("recurse")
	switch {
	case err != nil:
		return nil, err
	case q.Params.Get("at") == "":
		return nil, BadRequest("Missing value of ?at: give an index, or a time such as 2026-01-31T03:00:00Z")
	case q.has("since") || q.call.MinIndex > 0:
		return nil, BadRequest("Cannot specify ?at with ?since or ?index: the past does not change")
	case !list && q.Arg == "":
		return nil, BadRequest("Missing key name")
	}
	what := &catalog.PastQuery{Scope: catalog.KeyScope{Key: q.Arg, Prefix: list}, At: at, NamesOnly: q.has("keys"),
		Exact: q.has("exact")}
	if list && q.call.Paged {
		what.View = uuid.NewString()
	}
	return what, nil
}

func (q *request) askPast(what *catalog.PastQuery) (*catalog.PastKeys, error) {
	past, err := askHistory[catalog.PastKeys](q, what)
	if err == nil && past.Error != nil {
		return nil, historyError(past.Error)
	}
	return past, err
}

// hasPast tells whether a request with ?at would show a key. It reads at most one page of names.
func (q *request) hasPast() (bool, error) {
	q.call.Paged = true
	what, err := q.pastQuery()
	if err != nil {
		return false, err
	}
	what.NamesOnly = true // a value may need another permission
	past, err := q.askPast(what)
	if StatusOf(err) == http.StatusForbidden {
		return false, nil
	}
	return err == nil && (len(past.Entries) > 0 || q.call.HasMorePages()), err
}

// kvPast reads keys as they were (?at=).
func (q *request) kvPast() (any, error) {
	what, err := q.pastQuery()
	if err != nil {
		return nil, err
	}
	past, err := q.askPast(what)
	if err != nil {
		return nil, err
	}
	q.addHeader("X-Concord-At", strconv.FormatUint(past.Index, 10))
	for _, prefix := range past.Excluded {
		q.addHeader("X-Concord-Excluded", (&url.URL{Path: prefix}).EscapedPath())
	}
	if purged := max(len(past.Purged), past.PurgedInAll); purged > 0 {
		q.addHeader("X-Concord-Purged", strconv.Itoa(purged))
	}
	switch {
	case q.has("keys"):
		return q.pastNames(q.call.PagesOf(what, past.Entries))
	case q.call.HasMorePages():
		return q.call.PagesOf(what, past.Entries), nil
	case len(past.Entries) == 0:
		return q.noSuchKey()
	case q.has("raw") && !what.Scope.Prefix:
		return rawValue(past.Entries[0]), nil
	}
	return past.Entries, nil
}

// pastNames responds with the names of keys, cut as the request says.
func (q *request) pastNames(list *call.Pages) (any, error) {
	var names []string
	cut := q.keysQuery()
	err := list.Each(nil, func(entries []*catalog.DirEntry) error {
		for _, e := range entries {
			name := e.Key
			if at := strings.Index(name[len(cut.Prefix):], cut.Separator); at >= 0 && cut.Separator != "" {
				name = name[:len(cut.Prefix)+at+len(cut.Separator)]
			}
			if len(names) == 0 || names[len(names)-1] != name {
				names = append(names, name)
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return q.keyNames(names)
}

// revert asks for keys to get their former values.
type revert struct {
	// Prefix selects all keys that begin with it. Give it or Key.
	Prefix *string
	// Key selects one key.
	Key string
	// At is the index or the time to go back to. Keys that were created since are deleted. Give it or Undo.
	At indexOrTime
	// Undo is the index of one write to take back. Other keys, and those that have changed again, stay as they are.
	Undo uint64
	// DryRun only reports what would change.
	DryRun bool
	// UnchangedSince is the Seen of a dry run. If one of the keys has changed since, the revert fails with 412.
	UnchangedSince uint64
	// Force accepts that the revert deletes or overwrites more than the history can bring back.
	Force bool
}

// indexOrTime is a number or a text in JSON.
type indexOrTime string

func (t *indexOrTime) UnmarshalJSON(p []byte) error {
	if json.Unmarshal(p, (*string)(t)) != nil {
		*t = indexOrTime(p)
	}
	return nil
}

// reverted is the response to a revert.
type reverted struct {
	// Index is that of the revert, by which it can be undone. A dry run has none.
	Index uint64 `json:",omitempty"`
	catalog.Reverted
}

func revertKeys(q *request) (any, error) {
	var in revert
	if err := q.decodeWithDryRun(&in, &in.DryRun); err != nil {
		return nil, err
	}
	if (in.Prefix == nil) == (in.Key == "") {
		return nil, BadRequest(`Give either Prefix or Key. "Prefix": "" reverts all keys`)
	}
	at, err := pastMoment("At", string(in.At))
	if err != nil {
		return nil, err
	}
	c := catalog.RevertKeys{Scope: catalog.KeyScope{Key: in.Key}, At: at, Undo: in.Undo,
		UnchangedSince: in.UnchangedSince}
	if in.Prefix != nil {
		c.Scope = catalog.KeyScope{Key: *in.Prefix, Prefix: true}
	}
	if q.api.blocksKeys(c.Scope) {
		return nil, ErrBlocked
	}
	var done *catalog.Reverted
	var index uint64
	if in.DryRun {
		done, err = askHistory[catalog.Reverted](q, &catalog.RevertQuery{Revert: c})
	} else {
		c.Force = in.Force
		done, index, err = writeHistory[catalog.Reverted](q, &c)
	}
	if err != nil {
		return nil, err
	}
	if done.Error != nil {
		return nil, historyError(done.Error)
	}
	return reverted{index, *done}, nil
}

// setTreeHeaders says how many keys a recursive deletion has deleted, and which index undoes it.
func (q *request) setTreeHeaders(r *catalog.Result) {
	q.addHeader("X-Concord-Index", strconv.FormatUint(r.Index, 10))
	q.addHeader("X-Concord-Deleted", strconv.FormatUint(r.Tree.Keys, 10))
}
