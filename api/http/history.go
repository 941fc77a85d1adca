package httpapi

import (
	"cmp"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"concord/catalog"
	"concord/internal/sleep"
	"concord/wire"
)

// clockSkew is how far in the future a client's time may be.
const clockSkew = time.Minute

// parseMoment reads an index or a time. An empty text is no moment.
func parseMoment(name, text string) (catalog.Moment, error) {
	if index, err := strconv.ParseUint(text, 10, 64); err == nil || text == "" {
		return catalog.Moment{Index: index}, nil
	}
	t, err := time.Parse(time.RFC3339, strings.Replace(text, " ", "+", 1)) // a URL's "+" is a space
	if err != nil {
		return catalog.Moment{}, badRequest("Invalid %s %q: give an index, or a time such as 2026-01-31T03:00:00Z", name, text)
	}
	if first := time.Unix(0, 1); t.Before(first) { // messages take the year 1970 for no time
		t = first
	}
	return catalog.Moment{Time: t}, nil
}

// pastMoment is parseMoment for a moment that must have passed.
func pastMoment(name, text string) (catalog.Moment, error) {
	m, err := parseMoment(name, text)
	if err == nil && time.Until(m.Time) > clockSkew {
		return m, badRequest("Invalid %s: %s is in the future", name, text)
	}
	return m, err
}

var historyStatuses = map[catalog.HistoryReason]int{catalog.HistoryGone: http.StatusGone,
	catalog.HistoryInvalid: http.StatusBadRequest, catalog.HistoryLocked: http.StatusConflict,
	catalog.HistoryChanged: http.StatusPreconditionFailed, catalog.HistoryMissing: http.StatusNotFound,
	catalog.HistoryConflict: http.StatusConflict}

func historyError(e *catalog.HistoryError) error {
	return &status{cmp.Or(historyStatuses[e.Reason], http.StatusInternalServerError), e.Text}
}

// askHistory returns the answer to a query about the history.
func askHistory[T any](q *request, what catalog.Query) (*T, error) {
	resp := q.query(what)
	if resp.Why() == wire.ReasonNoHistory {
		return nil, &status{http.StatusGone, resp.Err}
	}
	v, err := q.valueOf(resp)
	if err != nil {
		return nil, err
	}
	return v.(*T), nil
}

// writeHistory returns the record of a command that needs the history.
func writeHistory[T any](q *request, c catalog.Command) (*T, uint64, error) {
	if err := catalog.Prepare(c); err != nil {
		return nil, 0, badRequest("%v", err)
	}
	result, err := q.write(c)
	if err != nil && err.Error() == catalog.ErrHistoryOff.Text {
		return nil, 0, historyError(catalog.ErrHistoryOff)
	}
	if err != nil {
		return nil, 0, err
	}
	return result.Record.Value.(*T), result.Index, nil
}

// decodeWithDryRun decodes a body, and sets its field dryRun if the URL asks for a dry run.
func (q *request) decodeWithDryRun(body any, dryRun *bool) error {
	err := q.decodeAs("Request decode failed", maxBody, body)
	if err == nil && q.has("dry-run") {
		*dryRun = true
		q.trail.noteBody(body)
	}
	return err
}

// names reads the parameters name and prefix.
func (q *request) names() (catalog.KeyScope, error) {
	if !q.has("name") {
		return catalog.KeyScope{Key: q.params.Get("prefix"), Prefix: true}, nil
	}
	if q.has("prefix") || q.params.Get("name") == "" {
		return catalog.KeyScope{}, badRequest("Give either a name or a prefix")
	}
	return catalog.KeyScope{Key: q.params.Get("name")}, nil
}

func (q *request) historyQuery() (what catalog.HistoryQuery, err error) {
	what = catalog.HistoryQuery{Service: q.params.Get("service"), Node: q.params.Get("node"),
		Accessor: q.params.Get("accessor"), After: q.minIndex}
	if q.minIndex == 0 { // a request that may not block any longer still wants only later records
		what.After, _ = strconv.ParseUint(q.params.Get("index"), 10, 64)
	}
	for _, kinds := range q.params["kind"] {
		what.Kinds = slices.AppendSeq(what.Kinds, strings.FieldsFuncSeq(kinds, func(r rune) bool { return r == ',' }))
	}
	if slices.ContainsFunc(what.Kinds, func(k string) bool { return !slices.Contains(catalog.HistoryKinds, k) }) {
		return what, badRequest("%v", catalog.ErrHistoryKind)
	}
	if text := q.params.Get("limit"); text != "" {
		if what.Limit, err = strconv.Atoi(text); err != nil || what.Limit < 1 || what.Limit > catalog.MaxHistoryLimit {
			return what, badRequest("Invalid limit %q: give a number from 1 to %d", text, catalog.MaxHistoryLimit)
		}
	}
	if what.From, err = parseMoment("from", q.params.Get("from")); err != nil {
		return what, err
	}
	if what.From.IsZero() && q.params.Get("from") != "" {
		what.From.Index = 1
	}
	if what.To, err = parseMoment("to", q.params.Get("to")); err != nil {
		return what, err
	}
	if what.To.IsZero() && q.params.Get("to") != "" {
		what.To.Index = 1
	}
	if what.Deletions, err = q.flag("deletions"); err != nil {
		return what, err
	}
	if what.Diff, err = q.flag("diff"); err != nil {
		return what, err
	}
	if what.Authors, err = q.flag("authors"); err != nil {
		return what, err
	}
	what.Names, err = q.names()
	return what, err
}

// listHistory lists records. A blocking query gets those after its index, so a client that follows them misses none.
func listHistory(q *request) (any, error) {
	what, err := q.historyQuery()
	if err != nil {
		return nil, err
	}
	for end := time.Now().Add(q.wait); ; {
		asked := time.Now()
		page, err := askHistory[catalog.HistoryPage](q, &what)
		if err != nil {
			return nil, err
		}
		if page.Error != nil {
			return nil, historyError(page.Error)
		}
		// Servers wake the query for every record. Asking for what follows spares them the same rows again.
		if len(page.Records) == 0 && q.minIndex > 0 && time.Until(end) > calm {
			if !sleep.For(q.r.Context(), calm-time.Since(asked)) {
				return nil, q.r.Context().Err()
			}
			what.After, q.minIndex, q.wait = page.Last, page.Last, max(time.Millisecond, time.Until(end))
			continue
		}
		h := q.w.Header()
		h.Set("X-Consul-Index", strconv.FormatUint(page.Last, 10))
		h.Set("X-Concord-Complete-Index", strconv.FormatUint(page.Complete.Index, 10))
		h.Set("X-Concord-Complete-Time", page.Complete.Time.Format(time.RFC3339Nano))
		if page.More {
			h.Set("X-Concord-More", "true")
		}
		return q.s.withoutBlockedValues(page.Records), nil
	}
}

func readHistoryStatus(q *request) (any, error) {
	return askHistory[catalog.HistoryStatus](q, &catalog.HistoryStatusQuery{})
}

func purgeHistory(q *request) (any, error) {
	if !q.has("prefix") && !q.has("name") {
		return nil, badRequest("Say which values to purge, with ?name= or ?prefix=")
	}
	names, err := q.names()
	if err != nil {
		return nil, err
	}
	if len(q.params["kind"]) > 1 || len(q.params["name"]) > 1 || len(q.params["prefix"]) > 1 {
		return nil, badRequest("Give one kind, and one name or prefix")
	}
	purged, _, err := writeHistory[catalog.Purged](q, &catalog.PurgeHistory{Kind: cmp.Or(q.params.Get("kind"), "key"), Names: names})
	return purged, err
}
