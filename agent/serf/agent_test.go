package serf

import (
	"encoding/json"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/serf/event"
	"concord/agent/serf/ipc"
	"concord/agent/serf/logs"
)

// member is an agent with a client of its own, and the events that the client got.
type member struct {
	*Agent
	t      *testing.T
	rpc    *ipc.Client
	events <-chan event.Event
	log    *logs.Log
}

// patience is the limit for something that takes a second or two.
const patience = 30 * time.Second

func start(t *testing.T, args ...string) *member {
	t.Helper()
	m, err := tryStart(t, args...)
	require.NoError(t, err)
	return m
}

func tryStart(t *testing.T, args ...string) (*member, error) {
	t.Helper()
	dir, err := os.MkdirTemp("", "rpc") // that of the test may be too long a name for a socket
	require.NoError(t, err)
	t.Cleanup(func() { os.RemoveAll(dir) })
	cfg, _, err := Load(append([]string{"-bind", "127.0.0.1:0", "-profile", "local", "-rpc-addr", "unix://" + filepath.Join(dir, "s")}, args...))
	require.NoError(t, err)
	log := logs.New(t.Output(), cfg.NodeName+" ", logs.Debug)
	a, err := Start(cfg, log)
	if err != nil {
		return nil, err
	}
	m := &member{Agent: a, t: t, log: log}
	all, err := event.ParseFilters("")
	require.NoError(t, err)
	m.events, _ = a.Subscribe(all)
	t.Cleanup(m.stop)
	m.rpc, err = ipc.Dial(t.Context(), cfg.RPCAddr, cfg.RPCAuth)
	require.NoError(t, err)
	return m, nil
}

func (m *member) stop() {
	if m.Agent.ctx.Err() == nil {
		m.rpc.Close()
		require.NoError(m.t, m.Close())
	}
}

// awaitLine waits for a line of the log, also of its past.
func (m *member) awaitLine(text string) {
	m.t.Helper()
	lines := m.log.Monitor(logs.Info)
	defer lines.Stop()
	for timeout := time.After(patience); ; {
		select {
		case line := <-lines.Lines:
			if strings.Contains(line, text) {
				return
			}
		case <-timeout:
			m.t.Fatalf("no line of the log has %q", text)
		}
	}
}

// await waits for an event, in short form: "user-event: deploy v7", or of members "member-join a,b", at once or in
// several parts. It returns the last one.
func (m *member) await(want string) event.Event {
	m.t.Helper()
	kind, names, _ := strings.Cut(want, " ")
	missing := strings.Split(names, ",")
	timeout := time.After(patience)
	var told []string
	for {
		select {
		case e := <-m.events:
			if len(e.Members) == 0 {
				text := strings.TrimSpace(e.String() + " " + string(e.User.Payload))
				if told = append(told, text); text == want {
					return e
				}
				continue
			}
			for _, member := range e.Members {
				told = append(told, e.Type+" "+member.Name)
				if e.Type == kind {
					missing = slices.DeleteFunc(missing, func(name string) bool { return name == member.Name })
				}
			}
			if e.Type == kind && len(missing) == 0 {
				return e
			}
		case <-timeout:
			m.t.Fatalf("%s: %q is not told; told was %q", m.cfg.NodeName, want, told)
		}
	}
}

// shown are the members as the agent shows them.
func (m *member) shown() string {
	all, err := m.rpc.Members(ipc.Filter{})
	require.NoError(m.t, err)
	var out []string
	for _, o := range all {
		out = append(out, o.Name+" "+o.Status)
	}
	return strings.Join(out, ", ")
}

func (m *member) join(other *member) {
	m.t.Helper()
	n, err := m.rpc.Join([]string{other.Addr().String()}, false)
	require.NoError(m.t, err)
	require.Equal(m.t, 1, n)
}

// answers are the answers to a query, in short form. It stops after most acks and answers.
func (m *member) answers(q ipc.Query, most int) (acks int, answers []string) {
	rpc, err := ipc.Dial(m.t.Context(), m.cfg.RPCAddr, m.cfg.RPCAuth) // An unfinished query occupies its connection.
	require.NoError(m.t, err)
	defer rpc.Close()
	next, err := rpc.Query(q)
	require.NoError(m.t, err)
	for acks+len(answers) < most {
		r, err := next()
		require.NoError(m.t, err)
		switch r.Type {
		case ipc.RecordDone:
			return acks, answers
		case ipc.RecordAck:
			acks++
		default:
			answers = append(answers, r.From+": "+string(r.Payload))
		}
	}
	return acks, answers
}

// requireAnswers asks twice, so that a slow machine cannot fail it. A long query waits for what must come, and a short
// one runs to its end to show that nothing else does.
func (m *member) requireAnswers(q ipc.Query, wantAcks int, want ...string) {
	m.t.Helper()
	q.Timeout = patience
	acks, answers := m.answers(q, wantAcks+len(want))
	require.Equal(m.t, wantAcks, acks)
	require.ElementsMatch(m.t, want, answers)
	q.Timeout = time.Second
	acks, answers = m.answers(q, math.MaxInt)
	require.LessOrEqual(m.t, acks, wantAcks)
	require.Subset(m.t, want, answers)
}

func TestRefusedRequests(t *testing.T) {
	t.Parallel()
	a := start(t, "-node", "a")
	require.ErrorContains(t, a.rpc.Event("big", make([]byte, 600), false), "user event exceeds configured limit of 512 bytes")
	_, err := a.rpc.Query(ipc.Query{Name: "big", Payload: make([]byte, 2000)})
	require.ErrorContains(t, err, "query exceeds limit of 1024 bytes")
	require.EqualError(t, a.rpc.ChangeTags(map[string]string{"big": strings.Repeat("x", 600)}, nil), "Encoded length of tags exceeds limit of 512 bytes")
	_, err = a.rpc.Join([]string{"127.0.0.1:1"}, false)
	require.ErrorContains(t, err, "1 error occurred:\n\t* Failed to join 127.0.0.1:1: ")
	_, err = a.rpc.Keys(ipc.ListKeys, "")
	require.ErrorContains(t, err, "encryption not enabled")
	_, err = tryStart(t, "-node", "b", "-bind", a.Addr().String())
	require.ErrorContains(t, err, "cannot listen at")
	_, known, err := a.rpc.Coordinate("nobody")
	require.NoError(t, err)
	require.False(t, known)
	s, err := a.rpc.Stats()
	require.NoError(t, err)
	require.Equal(t, "a", s["agent"]["name"])
	require.Equal(t, "1", s["serf"]["members"])
	require.Equal(t, "false", s["serf"]["encrypted"])
}

// An agent with a snapshot rejoins after a restart. It gets the events that it missed, and none twice.
func TestSnapshot(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	a := start(t, "-node", "a")
	args := []string{"-node", "b", "-snapshot", filepath.Join(dir, "snapshot")}
	b := start(t, args...)
	b.join(a)
	b.await("member-join a,b")
	for i := range 3 {
		require.NoError(t, a.rpc.Event(fmt.Sprint("old", i), nil, false))
		b.await(fmt.Sprint("user-event: old", i))
	}
	args = append(args, "-bind", b.Addr().String())
	b.stop() // without leaving
	require.NoError(t, a.rpc.Event("meanwhile", nil, false))

	b = start(t, append(args, "-retry-join", a.Addr().String())...)
	b.awaitLine("Received event: user-event: meanwhile") // it may come before this test listens to events
	require.Equal(t, "a alive, b alive", b.shown())
	require.NoError(t, b.rpc.Leave())
	<-b.Done()
	b.stop()

	b = start(t, args...)
	b.await("member-join b")
	require.Equal(t, "b alive", b.shown(), "a member that left does not come back by itself")
	b.join(a)
	b.await("member-join a")
	require.NoError(t, b.rpc.Leave())
	<-b.Done()
	b.stop()
	b = start(t, append(args, "-rejoin")...)
	b.await("member-join a,b")
}

// The only other member had failed when the agent ended, and has no snapshot of its own.
func TestRejoinsAFailedMember(t *testing.T) {
	t.Parallel()
	a := start(t, "-node", "a")
	args := []string{"-node", "b", "-snapshot", filepath.Join(t.TempDir(), "snapshot")}
	b := start(t, args...)
	b.join(a)
	b.awaitLine("EventMemberJoin: a")
	a.stop()
	b.awaitLine("EventMemberFailed: a")
	b.stop()
	start(t, args...).stop()

	start(t, "-node", "a", "-bind", a.Addr().String())
	start(t, args...).awaitLine("EventMemberJoin: a")
}

func TestTagsFile(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "tags.json")
	a := start(t, "-node", "a", "-tags-file", path)
	require.NoError(t, a.rpc.ChangeTags(map[string]string{"role": "web", "x": "y"}, nil))
	require.NoError(t, a.rpc.ChangeTags(nil, []string{"x"}))
	a.stop()
	var kept map[string]string
	data, err := os.ReadFile(path)
	require.NoError(t, err)
	require.NoError(t, json.Unmarshal(data, &kept))
	require.Equal(t, map[string]string{"role": "web"}, kept)
	a = start(t, "-node", "a", "-tags-file", path)
	require.Equal(t, kept, a.self().Tags)
	require.NoError(t, os.WriteFile(path, []byte("["), 0o600))
	_, err = tryStart(t, "-node", "b", "-tags-file", path)
	require.ErrorContains(t, err, "Failed to decode tags file")
}

func TestKeys(t *testing.T) {
	t.Parallel()
	const other = "HvY8ubRZMgafUOWvrOadwOckVa1wN3QWAo46FVKbVN8="
	dir := t.TempDir()
	file := write(t, filepath.Join(dir, "keyring"), `["`+testKey+`"]`)
	a, b := start(t, "-node", "a", "-encrypt", testKey), start(t, "-node", "b", "-keyring-file", file)
	stranger := start(t, "-node", "s", "-encrypt", other)
	a.join(b)
	_, err := stranger.rpc.Join([]string{a.Addr().String()}, false)
	require.Error(t, err)
	r, err := a.rpc.Keys(ipc.InstallKey, other)
	require.NoError(t, err)
	require.Equal(t, ipc.KeyResponse{Messages: map[string]string{}, Keys: map[string]int{}, NumNodes: 2, NumResp: 2}, r)
	r, err = b.rpc.Keys(ipc.ListKeys, "")
	require.NoError(t, err)
	require.Equal(t, map[string]int{testKey: 2, other: 2}, r.Keys)
	_, err = a.rpc.Keys(ipc.UseKey, other)
	require.NoError(t, err)
	r, err = a.rpc.Keys(ipc.RemoveKey, other)
	require.Error(t, err)
	require.Equal(t, 2, r.NumErr)
	require.Equal(t, "Removing the primary key is not allowed", r.Messages["b"])
	_, err = a.rpc.Keys(ipc.RemoveKey, testKey)
	require.NoError(t, err)
	data, err := os.ReadFile(file)
	require.NoError(t, err)
	require.Equal(t, `["`+other+`"]`+"\n", string(data))
	stranger.join(a)
	b.stop()
	b = start(t, "-node", "b", "-keyring-file", file)
	b.join(a)
	for _, bad := range []string{"-encrypt=x", "-keyring-file=" + write(t, filepath.Join(dir, "bad"), "[]"), "-keyring-file=" + filepath.Join(dir, "none")} {
		_, err := tryStart(t, "-node", "x", bad)
		require.Error(t, err, bad)
	}
}

func TestRetryJoin(t *testing.T) {
	t.Parallel()
	a := start(t, "-node", "a", "-retry-join", "127.0.0.1:1", "-retry-interval", "1s", "-retry-max", "1")
	select {
	case <-a.Done():
	case <-time.After(patience):
		t.Fatal("it goes on trying")
	}
	require.Equal(t, 1, a.ExitCode())
	b := start(t, "-node", "b")
	c := start(t, "-node", "c", "-retry-join", "127.0.0.1:1", "-retry-join", b.Addr().String())
	c.await("member-join b,c")
}

func TestPidFile(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "pid")
	a := start(t, "-node", "a", "-pid-file", path)
	data, err := os.ReadFile(path)
	require.NoError(t, err)
	require.Equal(t, fmt.Sprint(os.Getpid()), string(data))
	a.stop()
	require.NoFileExists(t, path)
}

// The pool never waits for the receivers of its events, and events without room are counted.
func TestSlowSubscriber(t *testing.T) {
	t.Parallel()
	a := start(t, "-node", "a")
	a.await("member-join a")
	all, err := event.ParseFilters("user")
	require.NoError(t, err)
	slow, stop := a.Subscribe(all)
	for range subscriberQueue + 20 {
		require.NoError(t, a.rpc.Event("flood", nil, false))
		a.await("user-event: flood")
	}
	stop()
	stop()
	n := 0
	for range slow {
		n++
	}
	require.Equal(t, subscriberQueue, n)
}

// An agent with the name of another running one does not get in. It ends, unless it is configured to stay.
func TestNameConflict(t *testing.T) {
	t.Parallel()
	a, x := start(t, "-node", "a"), start(t, "-node", "x")
	x.join(a)
	settings := filepath.Join(t.TempDir(), "stay.json")
	require.NoError(t, os.WriteFile(settings, []byte(`{"disable_name_resolution": true}`), 0o600))
	for _, args := range [][]string{{"-node", "x"}, {"-node", "x", "-config-file", settings}} {
		late := start(t, args...)
		_, err := late.rpc.Join([]string{a.Addr().String()}, false)
		if len(args) == 2 {
			<-late.Done()
			require.Equal(t, 1, late.ExitCode())
			continue
		}
		require.ErrorContains(t, err, "Node name x is reserved by node")
		require.NotContains(t, late.shown(), "a alive")
	}
	known, err := a.rpc.Members(ipc.Filter{Name: "x"})
	require.NoError(t, err)
	require.Equal(t, x.Addr().Port(), known[0].Port)
}

// Serf starts with these settings. The limits are then the highest that the pool carries.
func TestSettingsBeyondTheLimits(t *testing.T) {
	t.Parallel()
	args := []string{"-protocol", "4", "-encrypt", testKey, "-config-file", write(t, filepath.Join(t.TempDir(), "c.json"),
		`{"user_event_size_limit": 2000, "query_size_limit": 2000, "query_response_size_limit": 2000}`)}
	_, warnings, err := Load(args)
	require.NoError(t, err)
	require.Len(t, warnings, 4)
	require.Contains(t, warnings[1], "Setting to 824", "docs/gossip-agent.md has this number")
	a, b := start(t, append(args, "-node", "a")...), start(t, append(args, "-node", "b")...)
	a.join(b)
	payload := strings.Repeat("x", a.cfg.UserEventSize-len("e"))
	require.NoError(t, a.rpc.Event("e", []byte(payload), false))
	b.await("user-event: e " + payload)
}
