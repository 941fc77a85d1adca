package command

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"concord/agent/cli/client"
	"concord/catalog"
)

var historyVerbs = []verb{
	{name: "history", usage: "[options]", synopsis: "Shows what changed, when, and who did it",
		about: "Lists the changes of keys, services, checks, nodes, config entries and ACLs, oldest first: the last ones, " +
			"or the first ones from -since or -from on. Who made a change needs operator:read.",
		example: "history -since=1h -kind=key -prefix=shop/", setup: listHistory},
	{name: "history show", usage: "[options] INDEX", synopsis: "Shows one change as a diff",
		about: "Shows who made the write with this index, the diff of each subject, and the way back. For a deregistered " +
			"service, that is its definition.",
		example: "history show 812", setup: showHistory},
	{name: "history undo", usage: "[options] INDEX", synopsis: "Takes back a change of a config entry, a policy or a role",
		about: "Takes back the change with this index, also of intentions, and shows the diff. A policy or a role comes back " +
			"with its ID, so its tokens work again. It needs the permission of the write that it amounts to, and refuses if " +
			"the subject has changed since.",
		example: "history undo -dry-run 812", setup: undoHistory},
	{name: "history status", usage: "[options]", synopsis: "Shows the size and the retention of the history",
		about:   "Shows whether the history is on, how far back it reaches, and how full its budgets are.",
		example: "history status", setup: historyStatus},
	{name: "history purge", usage: "[options] NAME", synopsis: "Removes old values, such as a leaked secret",
		about:   "Removes the old values of a key from the history for good. Who changed it, and when, stays on record.",
		example: "history purge shop/password", setup: purgeHistory},
	{name: "kv history", usage: "[options] KEY", synopsis: "Shows the versions of a key",
		about:   "Shows each version of a key, oldest first, with its time and author. Values of several lines are diffs.",
		example: "kv history shop/timeout", setup: kvHistory},
	{name: "kv revert", usage: "[options] PREFIX", synopsis: "Gives keys their former values",
		about: "Returns all keys with a prefix to a moment with -to, or takes back one write with -undo. " +
			"A revert is atomic, and can be undone itself. One that is too large for that needs -force.",
		example: "kv revert -to=03:00 -dry-run shop/", setup: kvRevert},
}

const historyPath = "/v1/history"

// historyPage is a response of historyPath.
type historyPage struct {
	records      []catalog.HistoryRecord
	last         uint64         // the next page follows this index
	complete     catalog.Moment // no record after it has expired
	more, hidden bool           // the limit or ACLs have left records out
}

// historyFailure is the server's own text if that says what to do.
func (c *call) historyFailure(err error) error {
	var s *client.StatusError
	if errors.As(err, &s) && (s.Code == http.StatusGone || s.Code == http.StatusConflict) {
		return errors.New("Error! " + line(strings.TrimSpace(s.Body)))
	}
	return fmt.Errorf("Error querying Consul agent: %w", err)
}

func (c *call) readHistory(ctx context.Context, query url.Values) (*historyPage, error) {
	status, h, body, err := c.api.Read(ctx, historyPath, query)
	if err != nil {
		return nil, err
	}
	if status != http.StatusOK {
		return nil, &client.StatusError{Code: status, Body: string(body)}
	}
	p := &historyPage{last: headerNumber(h, "X-Consul-Index"), more: h.Get("X-Concord-More") == "true",
		hidden: h.Get("X-Consul-Results-Filtered-By-ACLs") == "true"}
	p.complete.Index = headerNumber(h, "X-Concord-Complete-Index")
	p.complete.Time, _ = time.Parse(time.RFC3339, h.Get("X-Concord-Complete-Time")) // zero if there is none
	return p, json.Unmarshal(body, &p.records)
}

// headerNumber is 0 if there is no such header.
func headerNumber(h http.Header, name string) uint64 {
	n, _ := strconv.ParseUint(h.Get(name), 10, 64)
	return n
}

// recordedKey is a key or a prefix as the history has it. As in getKeys, a leading slash counts only if a key has it.
func (c *call) recordedKey(name string) (string, error) {
	short, slash := strings.CutPrefix(name, "/")
	if !slash {
		return name, nil
	}
	p, err := c.readHistory(context.Background(), url.Values{"kind": {"key"}, "prefix": {name}, "limit": {"1"}})
	if err != nil {
		return "", c.historyFailure(err)
	}
	if len(p.records) == 0 && short != "" { // "/" must not come to mean all keys
		return short, nil
	}
	return name, nil
}

// historyListing is a run of the verb history.
type historyListing struct {
	*call
	authors
	query              url.Values
	from, to           moment
	json, follow, wide bool
}

func listHistory(fs *flag.FlagSet) func(*call) error {
	l, format := &historyListing{query: url.Values{}}, formatFlag(fs)
	var since moment
	fs.Var(&since, "since", "Only changes of this last period, such as 1h. The same as -from.")
	fs.Var(&l.from, "from", "Only changes from this moment on: "+momentForms)
	fs.Var(&l.to, "to", "Only changes up to this moment, in the forms of -from.")
	fs.BoolVar(&l.follow, "follow", false, "Go on, and print each new change. In JSON, each record is one line.")
	fs.BoolVar(&l.wide, "wide", false, "Show whole dates, and shorten nothing. Otherwise rows on a terminal fit its width.")
	deletions := fs.Bool("deletions", false, "Only deletions. Of keys, only writes that did nothing but delete.")
	fs.Func("kind", "Only these kinds, separated by commas: "+strings.Join(catalog.HistoryKinds, ", ")+".",
		func(v string) error { l.query.Add("kind", v); return nil })
	for name, usage := range map[string]string{
		"prefix":   "Only keys and other names that begin with this text.",
		"service":  "Only the instances, checks and config entries of this service.",
		"node":     "Only this node, with its services and checks.",
		"accessor": "Only changes by the token with this accessor ID, or its first 8 characters.",
		"limit":    "How many changes to show: 100 by default, and at most 10000.",
	} {
		fs.Func(name, usage, func(v string) error { l.query.Set(name, v); return nil })
	}
	return func(c *call) error {
		switch {
		case badFormat(*format):
			return badUsage(errFormat)
		case since.given && l.from.given:
			return badUsage("Cannot specify both -since and -from")
		case l.follow && l.to.given:
			return badUsage("Cannot specify both -follow and -to")
		case since.given:
			l.from = since
		}
		if *deletions {
			l.query.Set("deletions", "true")
		}
		l.call, l.json = c, *format == "json"
		if l.query.Set("authors", "true"); !l.json {
			l.query.Set("diff", "true") // for the summaries
		}
		l.from.addTo(l.query, "from")
		l.to.addTo(l.query, "to")
		return l.run()
	}
}

func (l *historyListing) run() error {
	p, err := l.readHistory(context.Background(), l.query)
	if err != nil {
		return l.historyFailure(err)
	}
	if err := l.print(p.records, true); err != nil {
		return err
	}
	if len(p.records) == 0 && !l.json && !l.follow {
		l.ui.Warn("No recorded change matches.")
	} else if !l.json && !l.follow {
		l.hint(fmt.Sprintf("'%s' shows a diff, and the way back.", l.commandLine("history show", "INDEX")))
	}
	switch {
	case p.more && !l.from.given:
		l.ui.Warn(fmt.Sprintf("There are earlier changes: raise -limit, or go on with -to=%d.", p.records[0].Index-1))
	case p.more && !l.follow:
		l.ui.Warn(fmt.Sprintf("There are later changes: raise -limit, or go on with -from=%d.", p.last+1))
	}
	l.warnOfGaps(p, l.from)
	if l.follow {
		return l.followFrom(p)
	}
	return nil
}

// warnOfGaps says what ACLs and the retention have left out of a page.
func (c *call) warnOfGaps(p *historyPage, from moment) {
	if p.hidden {
		c.ui.Warn("ACLs hide some changes: the token may not read their subjects.")
	} else if c.anonymous() { // servers do not tell such a client what they hide
		c.ui.Warn("Without a token, ACLs may hide changes. Log in first: set CONSUL_HTTP_TOKEN or -token.")
	}
	if !from.given && p.more {
		from.Index = p.records[0].Index
	}
	if from.Time.IsZero() && from.Index < p.complete.Index || !from.Time.IsZero() && from.Time.Before(p.complete.Time) {
		c.ui.Warn(fmt.Sprintf("The history is complete after %s (index %d). Earlier changes have expired, "+
			"or were not recorded.", localTime(p.complete.Time), p.complete.Index))
	}
}

// followFrom prints the changes after a page. It outlasts an outage, and ends if it would miss a change.
func (l *historyListing) followFrom(p *historyPage) error {
	l.query.Set("wait", "1m")
	l.query.Set("limit", "1000")
	for failing, hidden := false, p.hidden; ; {
		l.query.Set("index", strconv.FormatUint(p.last, 10))
		next, err := l.readHistory(context.Background(), l.query)
		if s := new(client.StatusError); errors.As(err, &s) && s.Code < 500 && s.Code != http.StatusTooManyRequests {
			return l.historyFailure(err)
		}
		if err != nil {
			if !failing {
				l.ui.Warn("Trying again every second: " + line(err.Error()))
			}
			failing = true
			time.Sleep(time.Second)
			continue
		}
		if p, failing = next, false; p.hidden && !hidden {
			hidden = true
			l.warnOfGaps(p, moment{catalog.Moment{Index: p.last}, true})
		}
		if err := l.print(p.records, false); err != nil {
			return err
		}
	}
}

func (l *historyListing) print(records []catalog.HistoryRecord, first bool) error {
	if l.json && !l.follow {
		return l.indented(records)
	}
	if l.json {
		for i := range records {
			if err := l.printJSON(&records[i], ""); err != nil {
				return err
			}
		}
		return nil
	}
	var rows []historyRow
	if first && (len(records) > 0 || l.follow) {
		rows = append(rows, historyHeads)
	}
	l.learn(records)
	width := l.width()
	for i := range records {
		rows = append(rows, l.row(&records[i], width))
	}
	for _, text := range historyTable(rows, width) {
		l.ui.Output(text)
	}
	return nil
}

func counted(n uint64, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return fmt.Sprintf("%d %s", n, noun)
}

// authors names those who made changes. It reads the description of each token once.
type authors struct {
	descriptions map[string]string // by accessor
	next         time.Time         // no token is read before, because the last read was denied or failed
}

const (
	maxAuthors     = 200 // how many tokens one command reads
	authorPatience = 2 * time.Second
)

// learn takes the descriptions that records have.
func (a *authors) learn(records []catalog.HistoryRecord) {
	for i := range records {
		if r := &records[i]; r.Author != "" {
			a.note(r.Accessor, r.Author)
		}
	}
}

func (a *authors) note(accessor, description string) {
	if a.descriptions == nil {
		a.descriptions = map[string]string{}
	}
	a.descriptions[accessor] = description
}

func (a *authors) author(api *client.Client, accessor, agent, address string) string {
	var parts []string
	if d := a.description(api, accessor); d != "" {
		parts = append(parts, fmt.Sprintf("%.60q", d))
	}
	for _, p := range [][2]string{{"token ", accessor}, {"from ", address}, {"at agent ", agent}} {
		if p[1] != "" {
			parts = append(parts, p[0]+p[1])
		}
	}
	return strings.Join(parts, " ")
}

// description needs no leader, and does not wait long: the commands that show it are for clusters in trouble.
func (a *authors) description(api *client.Client, accessor string) string {
	d, known := a.descriptions[accessor]
	if known || accessor == "" || time.Now().Before(a.next) || len(a.descriptions) >= maxAuthors {
		return d
	}
	ctx, cancel := context.WithTimeout(context.Background(), authorPatience)
	defer cancel()
	status, _, body, err := api.Read(ctx, "/v1/acl/token/"+accessor, url.Values{"stale": {""}})
	if err != nil || status != http.StatusOK && !strings.Contains(string(body), catalog.ErrNoToken.Error()) {
		a.next = time.Now().Add(time.Minute)
		return ""
	}
	var token struct{ Name, Description string }
	if status != http.StatusOK { // The record of its deletion has the token.
		var last []catalog.HistoryRecord
		_, _, body, _ = api.Read(ctx, historyPath, url.Values{"stale": {""}, "kind": {"token"}, "name": {accessor},
			"limit": {"1"}})
		if json.Unmarshal(body, &last) == nil && len(last) > 0 {
			body = last[len(last)-1].Old
		}
	}
	_ = json.Unmarshal(body, &token) // Without that record, it has no description.
	a.note(accessor, cmp.Or(token.Description, token.Name))
	return a.descriptions[accessor]
}
