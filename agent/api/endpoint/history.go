package endpoint

import (
	"cmp"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"concord/agent/api/call"
	"concord/agent/wire"
	"concord/catalog"
	"concord/internal/sys/sleep"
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
		return catalog.Moment{}, BadRequest("Invalid %s %q: give an index, or a time such as 2026-01-31T03:00:00Z",
			name, text)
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
		return m, BadRequest("Invalid %s: %s is in the future", name, text)
	}
	return m, err
}

var historyStatuses = map[catalog.HistoryReason]int{catalog.HistoryGone: http.StatusGone,
	catalog.HistoryInvalid: http.StatusBadRequest, catalog.HistoryLocked: http.StatusConflict,
	catalog.HistoryChanged: http.StatusPreconditionFailed, catalog.HistoryMissing: http.StatusNotFound,
	catalog.HistoryConflict: http.StatusConflict}

func historyError(e *catalog.HistoryError) error {
	return call.NewError(cmp.Or(historyStatuses[e.Reason], http.StatusInternalServerError), e.Text)
}

// askHistory returns the response to a query about the history.
func askHistory[T any](q *request, what catalog.Query) (*T, error) {
	resp := q.call.Query(what)
	if resp.Why() == wire.ReasonNoHistory {
		return nil, call.NewError(http.StatusGone, resp.Err)
	}
	v, err := q.call.ValueOf(resp)
	if err != nil {
		return nil, err
	}
	return v.(*T), nil
}

// writeHistory returns the record of a command that needs the history.
func writeHistory[T any](q *request, c catalog.Command) (*T, uint64, error) {
	if err := catalog.Prepare(c); err != nil {
		return nil, 0, BadRequest("%v", err)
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
	err := q.decodeAs("Request decode failed", MaxBody, body)
	if err == nil && q.has("dry-run") {
		*dryRun = true
		q.Trail.noteBody(body)
	}
	return err
}

// names reads the parameters name and prefix.
func (q *request) names() (catalog.KeyScope, error) {
	if !q.has("name") {
		return catalog.KeyScope{Key: q.Params.Get("prefix"), Prefix: true}, nil
	}
	if q.has("prefix") || q.Params.Get("name") == "" {
		return catalog.KeyScope{}, BadRequest("Give either a name or a prefix")
	}
	return catalog.KeyScope{Key: q.Params.Get("name")}, nil
}

func (q *request) historyQuery() (what catalog.HistoryQuery, err error) {
	what = catalog.HistoryQuery{Service: q.Params.Get("service"), Node: q.Params.Get("node"),
		Accessor: q.Params.Get("accessor"), After: q.call.MinIndex}
	if q.call.MinIndex == 0 { // a request that may not block any longer still wants only later records
		what.After, _ = strconv.ParseUint(q.Params.Get("index"), 10, 64)
	}
	for _, kinds := range q.Params["kind"] {
		what.Kinds = slices.AppendSeq(what.Kinds, strings.FieldsFuncSeq(kinds, func(r rune) bool { return r == ',' }))
	}
	if slices.ContainsFunc(what.Kinds, func(k string) bool { return !slices.Contains(catalog.HistoryKinds, k) }) {
		return what, BadRequest("%v", catalog.ErrHistoryKind)
	}
	if text := q.Params.Get("limit"); text != "" {
		if what.Limit, err = strconv.Atoi(text); err != nil || what.Limit < 1 || what.Limit > catalog.MaxHistoryLimit {
			return what, BadRequest("Invalid limit %q: give a number from 1 to %d", text, catalog.MaxHistoryLimit)
		}
	}
	if what.From, err = parseMoment("from", q.Params.Get("from")); err != nil {
		return what, err
	}
	if what.From.IsZero() && q.Params.Get("from") != "" {
		what.From.Index = 1
	}
	if what.To, err = parseMoment("to", q.Params.Get("to")); err != nil {
		return what, err
	}
	if what.To.IsZero() && q.Params.Get("to") != "" {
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
	for end := time.Now().Add(q.call.Wait); ; {
		asked := time.Now()
		page, err := askHistory[catalog.HistoryPage](q, &what)
		if err != nil {
			return nil, err
		}
		if page.Error != nil {
			return nil, historyError(page.Error)
		}
		// Servers wake the query for every record. Asking for what follows spares them the same rows again.
		if len(page.Records) == 0 && q.call.MinIndex > 0 && time.Until(end) > MinInterval {
			if !sleep.For(q.ctx(), MinInterval-time.Since(asked)) {
				return nil, q.ctx().Err()
			}
			what.After, q.call.MinIndex, q.call.Wait = page.Last, page.Last, max(time.Millisecond, time.Until(end))
			continue
		}
		q.call.Meta.SetIndex(page.Last)
		q.addHeader("X-Concord-Complete-Index", strconv.FormatUint(page.Complete.Index, 10))
		q.addHeader("X-Concord-Complete-Time", page.Complete.Time.Format(time.RFC3339Nano))
		q.call.Meta.More = page.More
		return q.api.withoutBlockedValues(page.Records), nil
	}
}

func readHistoryStatus(q *request) (any, error) {
	return askHistory[catalog.HistoryStatus](q, &catalog.HistoryStatusQuery{})
}

func purgeHistory(q *request) (any, error) {
	if !q.has("prefix") && !q.has("name") {
		return nil, BadRequest("Say which values to purge, with ?name= or ?prefix=")
	}
	if q.has("dry-run") { // its neighbours have one, and a purge cannot be undone
		return nil, BadRequest("A purge has no dry run: the same request with GET lists the records")
	}
	names, err := q.names()
	if err != nil {
		return nil, err
	}
	if len(q.Params["kind"]) > 1 || len(q.Params["name"]) > 1 || len(q.Params["prefix"]) > 1 {
		return nil, BadRequest("Give one kind, and one name or prefix")
	}
	purged, _, err := writeHistory[catalog.Purged](q,
		&catalog.PurgeHistory{Kind: cmp.Or(q.Params.Get("kind"), "key"), Names: names})
	return purged, err
}
