package study

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"concord/prng"
	"concord/sim/virtual"
)

var anyEvent = Scope{Hosts: 4, Verbs: slices.Sorted(maps.Keys(verbs)), Roles: true, Duration: 10 * time.Second}

func checked(text string, in Scope) (Events, error) {
	events, err := ParseEvents(text)
	if err != nil {
		return nil, err
	}
	return events, events.Check(in)
}

func TestEachExampleIsValidAndSurvivesPrinting(t *testing.T) {
	t.Parallel()
	texts := []string{"none", "0 cut leader > a + c every 2s for 1s,\n1.5s delay odd 1-2ms;"}
	for _, g := range verbs {
		texts = append(texts, g.example)
	}
	for _, text := range texts {
		events, err := checked(text, Scope{6, anyEvent.Verbs, true, time.Minute})
		require.NoError(t, err)
		again, err := ParseEvents(events.String())
		require.NoError(t, err)
		assert.Equal(t, events, again)
	}
}

func TestABadEventHasItsPlaceAndAnExample(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"crash leader":               "write TIME VERB WHO",
		"5 crash a":                  "with its unit",
		"-1s crash a":                "from 0s on",
		"1s crsh a":                  `did you mean "crash"`,
		"1s crash n3-n1":             "names no hosts",
		"1s cut a/":                  "names no hosts",
		"1s cut a/b/c":               "names no hosts",
		"1s crash a/b":               "not for links",
		"1s crash a b":               `"b" is unexpected`,
		"1s delay a":                 "needs a value",
		"1s disk a for 1s":           "needs a value",
		"1s loss a 101":              "percentage",
		"1s cut a for":               "positive time",
		"1s cut a for 0s":            "positive time",
		"1s cut a for 1s for 2s":     "once each",
		"1s update a for 1s":         "does not last",
		"1s join a every 1s":         "joins once",
		"1s delay a 1ms every 1s":    "end before it repeats",
		"1s kill a for 2s every 2s":  "end before it repeats",
		"10s crash a":                "the run ends at 10s",
		"1s cut a>n2-n4":             "n0 to n3",
		"1s cut leader/leader":       "no link to itself",
		"1s restart a":               "crash or kill it first",
		"1s join leader":             "no role",
		"1s disk a 25h":              "at most 24h",
		"0s cut a for 1ns every 2ns": "more than 100000 times",
	} {
		_, err := checked("0s update a; "+text, anyEvent)
		assert.Regexp(t, `^event 2 of 2, ".*`+want+`.*an example: '\ds `, fmt.Sprint(err), text)
	}
}

func TestEventsStayWithinTheirScope(t *testing.T) {
	t.Parallel()
	in := Scope{Hosts: 2, Verbs: []Verb{Crash}, Duration: MaxDuration}
	for text, want := range map[string]string{
		" ; ": "events is empty", "0s disk a 1s": "has no disk", "0s crash others": "no role",
		strings.Repeat("0s crash a,", MaxEvents):   "<nil>",
		strings.Repeat("0s crash a,", MaxEvents+1): "the limit is 1000",
		"0s crash a every 864ms":                   "<nil>",
		"0s crash a every 864ms, 1s crash b":       "100000 times",
	} {
		_, err := checked(text, in)
		assert.Contains(t, fmt.Sprint(err), want)
	}
	in.Duration++
	assert.ErrorContains(t, Events{}.Check(in), "at most 24h")
	assert.NoError(t, Events(nil).Check(in), "a scenario has no such limit")
}

func TestEventsInAStudyFile(t *testing.T) {
	t.Parallel()
	s, err := Parse(`{subject: x, vary: {events: [none, [0s kill a, 1s kill b], "0s cut a, 1s cut b"]}}`)
	require.NoError(t, err)
	d, err := dimension(s.Vary[0])
	require.NoError(t, err)
	assert.Equal(t, []string{"none", "0s kill a; 1s kill b", "0s cut a; 1s cut b"}, d.Values)
	_, err = dimension(Pair{"events", "0s disk a 1ms..9ms"})
	assert.ErrorContains(t, err, "write each in full")

	for text, want := range map[string]string{
		"settings:\n  events:\n  - 0s kill a\n  - 1s kil b": `line 5, column 5: event "1s kil b"`,
		"settings: {events: 0s kill a, 1s kill b}":          "write a list",
		"settings: {events: [{at: 1s}]}":                    "line 2: write none, or events as text",
		"settings: {events: &x [*x]}":                       "events as text",
		"events: [0s kill a]":                               "put it under settings",
	} {
		_, err := Parse("subject: x\n" + text)
		assert.ErrorContains(t, err, want)
	}
}

// show is a run of four hosts, of which n2 leads and n1 is the follower. Its time zero is at one minute.
type show struct {
	Stage
	*Player
	done []string
}

func play(t *testing.T, text string) *show {
	t.Helper()
	events, err := checked(text, anyEvent)
	require.NoError(t, err)
	s := &show{Stage: Stage{Time: virtual.NewTimeline(), Hosts: 4, Roles: Roles{Leader: 2, Follower: 1}}}
	s.Net = virtual.NewNetwork(s.Time, prng.New(1))
	s.Do = func(v Verb, host int) bool {
		s.done = append(s.done, fmt.Sprint(s.Time.Now()-time.Minute, " ", v, " ", host))
		return true
	}
	s.Player = events.Play(s.at(0).Stage)
	return s
}

func (s *show) at(second int) *show {
	s.Time.RunUntil(time.Minute + time.Duration(second)*time.Second)
	return s
}

func TestHostsStopAndRestartInOrder(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"0s crash leader+follower+b":                 "0s crash 1, 0s crash 2",
		"1s kill a for 1s every 5s":                  "1s kill 0, 2s restart 0, 6s kill 0, 7s restart 0",
		"0s crash a for 3s; 1s kill a for 4s":        "0s crash 0, 5s restart 0",
		"0s crash a; 1s kill a for 1s":               "0s crash 0",
		"0s crash a for 5s; 1s restart a; 2s kill a": "0s crash 0, 1s restart 0, 2s kill 0",
		"2s kill a; 1s crash a for 1s":               "1s crash 0, 2s restart 0, 2s kill 0",
		"1s update a every 5s; 6s kill a":            "1s update 0, 6s update 0, 6s kill 0",
		"0s crash d; 1s restart all":                 "0s crash 3, 1s restart 3",
	} {
		assert.Equal(t, want, strings.Join(play(t, text).at(9).done, ", "), text)
	}
}

func TestAFaultOfLinksHasItsDirections(t *testing.T) {
	t.Parallel()
	for links, want := range map[string]string{"leader/follower": "12 21", "all>a": "10 20 30", "even>odd": "01 03 21 23",
		"d": "03 13 23 30 31 32", "others/others": "02 03 20 23 30 32"} {
		cut, slow, lossy := play(t, "0s cut "+links), play(t, "0s delay "+links+" 1s"), play(t, "0s loss "+links+" 100")
		for i := range 25 { // the fifth host stands for a client
			l := virtual.Link{From: i / 5, To: i % 5}
			_, timesOut := lossy.Net.Retransmissions(l)
			got := []bool{cut.Net.IsCut(l), slow.Net.Delay(l) == time.Second, len(lossy.Net.Datagram(l, 1)) == 0, timesOut}
			assert.Equal(t, slices.Repeat([]bool{strings.Contains(want, fmt.Sprintf("%02d", 10*l.From+l.To))}, 4), got, links, l)
		}
	}
}

func TestOverlappingFaultsEndOneByOne(t *testing.T) {
	t.Parallel()
	s := play(t, "0s cut a for 2s; 1s cut b for 2s; 0s delay all 1ms for 2s; 1s delay a 2ms for 2s;"+
		"0s disk a 5ms for 3s; 1s disk all 7ms for 1s; 0s loss all 50 for 2s; 1s loss a 50 for 2s")
	l := virtual.Link{To: 1}
	for second, want := range []string{"true 1ms 5ms", "true 3ms 7ms", "true 2ms 5ms", "false 0s 0s"} {
		assert.Equal(t, want, fmt.Sprint(s.at(second).Net.IsCut(l), s.Net.Delay(l), s.Disk(0, Span{})))
		arrived := 0
		for range 1000 {
			arrived += len(s.Net.Datagram(l, 1))
		}
		assert.InDelta(t, []int{500, 250, 500, 1000}[second], arrived, 50)
	}
}

func TestAnEventWithoutEffectCausesAWarning(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"0s delay a 1ms; 0s disk a 1s; 0s kill b for 1s every 2s": "^$",
		"0s cut c/d":                 "no message",
		"0s loss a 0":                "no message",
		"0s cut a; 0s delay a 1s":    "^The event '0s delay a 1s' had no effect",
		"0s disk a none":             "no operation of a disk",
		"0s disk b 1s":               "no operation of a disk",
		"0s crash c; 1s kill leader": "^The event '1s kill leader' had no effect: none of its hosts was running",
		"0s crash c; 1s restart a":   "was down",
		"0s crash leader every 1s":   "sometimes had no effect",
		"0s crash a for 1s every 1m": "did not repeat",
		"9s crash a":                 "had no effect: the run had ended",
	} {
		s, r := play(t, text).at(5), Result{}
		s.Net.Datagram(virtual.Link{To: 1}, 1)
		s.Disk(0, Span{})
		s.Report(&r)
		assert.Regexp(t, want, strings.Join(r.Warnings, "\n"), text)
	}
}
