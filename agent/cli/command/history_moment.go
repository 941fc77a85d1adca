package command

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"concord/agent/cli/client"
	"concord/catalog"
)

// moment is a flag that names a point in the history.
type moment struct {
	catalog.Moment
	given bool
}

const momentForms = "an index, a duration ago (10m), the last such local time (03:00), a local date and time " +
	"(2026-01-31 03:00), or RFC 3339."

func (m *moment) Set(text string) (err error) {
	m.Moment, err = parseMoment(text, time.Now())
	m.given = true
	return err
}

// String is the moment as the API takes it.
func (m *moment) String() string {
	switch {
	case !m.given:
		return ""
	case m.Time.IsZero():
		return strconv.FormatUint(m.Index, 10)
	}
	return m.Time.UTC().Format(time.RFC3339Nano)
}

func (m *moment) addTo(query url.Values, name string) {
	if m.given {
		query.Set(name, m.String())
	}
}

// shown is the moment for people.
func (m *moment) shown() string {
	if m.Time.IsZero() {
		return fmt.Sprint("index ", m.Index)
	}
	return m.Time.Local().Format(time.DateTime + " MST")
}

// parseMoment reads one of the momentForms. Local times are in the zone of now.
func parseMoment(text string, now time.Time) (catalog.Moment, error) {
	if index, err := strconv.ParseUint(text, 10, 64); err == nil {
		if len(text) > 1 && text[0] == '0' {
			return catalog.Moment{}, errors.New("write a time with a colon, as in 03:00, and an index without a leading zero")
		}
		return catalog.Moment{Index: index}, nil
	}
	if ago, err := time.ParseDuration(text); err == nil && ago >= 0 {
		return catalog.Moment{Time: now.Add(-ago)}, nil
	}
	for _, layout := range []string{time.RFC3339, "2006-01-02T15:04:05", "2006-01-02T15:04"} {
		if t, err := time.ParseInLocation(layout, strings.Replace(text, " ", "T", 1), now.Location()); err == nil {
			return catalog.Moment{Time: t}, nil
		}
	}
	for _, layout := range []string{time.TimeOnly, "15:04"} {
		if clock, err := time.Parse(layout, text); err == nil {
			on := func(day int) time.Time {
				return time.Date(now.Year(), now.Month(), day, clock.Hour(), clock.Minute(), clock.Second(),
					clock.Nanosecond(), now.Location())
			}
			if today := on(now.Day()); !today.After(now) {
				return catalog.Moment{Time: today}, nil
			}
			return catalog.Moment{Time: on(now.Day() - 1)}, nil
		}
	}
	return catalog.Moment{}, errors.New("give " + strings.TrimSuffix(momentForms, "."))
}

func localTime(t time.Time) string { return t.Local().Format(time.DateTime) }

const atUsage = "Read the keys as they were at this moment, from the history: " + momentForms

// readAt makes a query read a key, or a list of keys, at a moment if one is given. It asks the agent first, because one
// without a history would ignore the moment, and present keys would pass for past ones. It returns what the history
// lacks.
func (c *call) readAt(at moment, name string, list bool, query url.Values) (gaps []string, err error) {
	if !at.given {
		return nil, nil
	}
	at.addTo(query, "at")
	probe := url.Values{"at": query["at"]}
	if list {
		probe.Set("keys", "")
		probe.Set("separator", "/")
	}
	status, h, body, err := c.api.Read(context.Background(), kvPath(name), probe)
	if short, slash := strings.CutPrefix(name, "/"); slash && status == http.StatusNotFound {
		status, h, body, err = c.api.Read(context.Background(), kvPath(short), probe)
	}
	switch {
	case err != nil:
		return nil, c.historyFailure(err)
	case status != http.StatusOK && status != http.StatusNotFound:
		return nil, c.historyFailure(&client.StatusError{Code: status, Body: string(body)})
	case h.Get("X-Concord-At") == "":
		return nil, errors.New("This agent has no history, so it would return the present values: ask an agent of Concord")
	}
	if n := headerNumber(h, "X-Concord-Purged"); n > 0 {
		gaps = append(gaps, fmt.Sprintf("The values of %s are left out: they were purged from the history.",
			counted(n, "key")))
	}
	for _, prefix := range h.Values("X-Concord-Excluded") {
		gaps = append(gaps, "Keys with the prefix "+line(prefix)+" are left out: the history does not record them.")
	}
	return gaps, nil
}
