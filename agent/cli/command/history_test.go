package command

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/cli/clitest"
	"concord/catalog"
)

func TestMoments(t *testing.T) {
	t.Parallel()
	now := time.Date(2026, 3, 1, 3, 30, 0, 0, time.FixedZone("", 2*60*60))
	for text, want := range map[string]string{"03:00": "2026-03-01T01:00:00Z", "03:30:01": "2026-02-28T01:30:01Z",
		"10m": "2026-03-01T01:20:00Z", "2026-01-31 03:00": "2026-01-31T01:00:00Z", "42": "42", "0": "0",
		"2026-01-31T03:00:00.5-01:00": "2026-01-31T04:00:00.5Z"} {
		m, err := parseMoment(text, now)
		require.NoError(t, err, text)
		require.Equal(t, want, (&moment{m, true}).String(), text)
	}
	for _, text := range []string{"", "-10m", "25:00", "yesterday", "0300", "00"} {
		_, err := parseMoment(text, now)
		require.Error(t, err, text)
	}
}

func TestDiffKeepsCommonLines(t *testing.T) {
	t.Parallel()
	require.Equal(t, []string{" a", "-b", "+B", " c", "-d", " e", "+f", " z"},
		diffLines("a\nb\nc\nd\ne\nz", "a\nB\nc\ne\nf\nz"))
	require.Equal(t, []string{" a", "+"}, diffLines("a", "a\n"))
	require.Equal(t, []string{"+a"}, diffLines("", "a"))
	require.Empty(t, diffLines("a", "a"))
}

func TestSummaryNamesTheChangedFields(t *testing.T) {
	t.Parallel()
	r := &catalog.HistoryRecord{Kind: "entry", Name: "service-splitter/web", Op: "update"}
	r.Old = []byte(`{"Splits":[{"Weight":90}],"Tags":["a"],"ModifyIndex":1,"Hash":"a","Status":{"a":1}}`)
	r.New = []byte(`{"Splits":[{"Weight":50}],"Meta":{"a":"b"},"ModifyIndex":2,"Hash":"b","Status":{"a":2}}`)
	require.Equal(t, `Meta.a: (none) -> "b"; Splits[0].Weight: 90 -> 50; Tags: ["a"] -> (none)`, summary(r))
}

func TestAnAuthMethodMayHaveChangedItsSecret(t *testing.T) {
	t.Parallel()
	r := &catalog.HistoryRecord{Kind: "auth-method", Op: "update"}
	r.Old, r.New = []byte(`{"Name":"k","ModifyIndex":1}`), []byte(`{"Name":"k","ModifyIndex":2}`)
	require.Contains(t, changeIn(r).lines()[0], "secret fields are left out")
}

func TestBylineOfAnAuthorWithoutAToken(t *testing.T) {
	t.Parallel()
	require.Equal(t, "By agent w", byline(new(authors).author(nil, "", "w", "")))
	require.Equal(t, "By a client from ::1 at agent w", byline(new(authors).author(nil, "", "w", "::1")))
}

// An agent without a history ignores ?at. Its present value must not pass for a past one.
func TestAgentsWithoutHistory(t *testing.T) {
	t.Parallel()
	answers := map[string]string{"GET /v1/kv/a": `[{"Key":"a","Value":"MQ=="}]`}
	refusal := "This agent has no history, so it would return the present values: ask an agent of Concord\n"
	play(t, []scene{{"kv get -at=1m a", answers, 1, refusal, ""}, {"kv export -at=1m a", answers, 1, refusal, ""}})
}

func TestFollowContinuesUntilAGap(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		after, _ := strconv.Atoi(r.FormValue("index"))
		if after == 2 {
			http.Error(w, "Records after index 2 have expired", http.StatusGone)
			return
		}
		w.Header().Set("X-Consul-Index", strconv.Itoa(after+1))
		fmt.Fprintf(w, `[{"Index":%d,"Kind":"key","Name":"a\nb","Op":"update"}]`, after+1)
	}))
	defer server.Close()
	ui := new(clitest.UI)
	require.Equal(t, 1, Commands(ui)["history"].Run([]string{"-http-addr", server.URL, "-follow"}))
	require.Regexp(t, `^Time .*\n.* 1 +key +a\S+b +update +-\n.* 2 +key .*\n$`, ui.Stdout())
	require.Equal(t, "Error! Records after index 2 have expired\n", ui.Stderr())
}
