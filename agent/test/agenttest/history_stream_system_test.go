//go:build system

package agenttest

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/test/busy"
)

// historyStream is the client of a stream with a read of the history.
type historyStream struct {
	w     *World
	lines *bufio.Scanner
	id    string
	close func()
}

type historyEvent struct {
	Name   string
	Status int
	Body   []struct{ Name string }
}

func (a *Agent) streamHistory(id, query string, others ...string) *historyStream {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	reads := url.Values{"read": append(others, "log:/v1/history?kind=key&"+query)}
	req, err := http.NewRequestWithContext(ctx, "GET", a.URL("/v1/stream?"+reads.Encode()), nil)
	require.NoError(a.w, err)
	req.Header.Set("Last-Event-ID", id)
	resp, err := a.HTTP.Do(req)
	require.NoError(a.w, err)
	require.Equal(a.w, http.StatusOK, resp.StatusCode)
	return &historyStream{w: a.w, lines: bufio.NewScanner(resp.Body), close: func() { cancel(); resp.Body.Close() }}
}

func (s *historyStream) next() (e historyEvent) {
	for e.Name != "log" {
		require.True(s.w, s.lines.Scan(), "the stream has ended: %v", s.lines.Err())
		switch field, value, _ := strings.Cut(s.lines.Text(), ": "); field {
		case "id":
			s.id = value
		case "data":
			e = historyEvent{}
			require.NoError(s.w, json.Unmarshal([]byte(value), &e))
		}
	}
	return e
}

// expect reads the records of the keys k<from> and on, in whole events, until the next one is at least k<to>.
func (s *historyStream) expect(from, to int) (next int) {
	s.w.Helper()
	for from < to {
		e := s.next()
		require.Zero(s.w, e.Status)
		for _, r := range e.Body {
			require.Equal(s.w, fmt.Sprint("k", from), r.Name)
			from++
		}
	}
	return from
}

func TestStreamsSkipNoRecord(t *testing.T) {
	busy.Excuse(t, "it compares all records of the history")
	t.Parallel()
	Run(t, func(w *World) {
		c, a := w.recording(Spec{})
		writes := 0
		write := func(from, to int) {
			for i := from; i < to; i++ {
				writes++
				a.Put(fmt.Sprint("/v1/kv/k", i), fmt.Sprintf("%8000d", writes))
			}
		}
		write(0, 60) // so the next records have old values, which fill the connection
		start := "limit=2&index=" + a.Must("GET", "/v1/history", "").Index()
		fast, slow := a.streamHistory("", start, "other:/v1/kv/none"), a.streamHistory("", start)
		write(0, 60)
		fast.expect(0, 60)
		time.Sleep(5 * time.Second)
		next := slow.expect(0, 20)
		slow.close()

		late := c.Servers[0].streamHistory(slow.id, start, "new:/v1/kv/none")
		write(60, 62)
		late.expect(next, 62)
		fast.expect(60, 62)
		late.close()
		c.Servers[0].Restart()
		a.awaitLeader()
		write(62, 63)
		for e := fast.next(); len(e.Body) == 0 || e.Body[0].Name != "k62"; e = fast.next() {
			require.Empty(w, e.Body, "only errors of the outage come before the next record")
		}
		fast.close()

		a.Put("/v1/config", `{"Kind":"history","MaxBytes":16384}`)
		expired := a.streamHistory(slow.id, start)
		require.Equal(w, http.StatusGone, expired.next().Status)
		expired.close()
	})
}

func TestAnAgentThatStopsRepeatsNoRecord(t *testing.T) {
	busy.Excuse(t, "it compares all records of the history")
	t.Parallel()
	Run(t, func(w *World) {
		_, a := w.recording(Spec{})
		a.Put("/v1/kv/k", "v")
		resp := make(chan *http.Response, 1)
		url := a.URL("/v1/history?kind=key&index=" + a.Must("GET", "/v1/history", "").Index())
		go func() {
			r, _ := a.HTTP.Get(url)
			resp <- r
		}()
		time.Sleep(time.Second) // virtual: the request waits at the server
		a.Restart()
		r := <-resp
		require.NotNil(w, r)
		defer r.Body.Close()
		body, err := io.ReadAll(r.Body)
		require.NoError(w, err)
		require.Equal(w, "[]", strings.TrimSpace(string(body)))
	})
}
