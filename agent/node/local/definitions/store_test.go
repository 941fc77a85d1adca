package definitions

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/node/local"
	"concord/catalog"
	"concord/internal/sys/durable"
	"concord/internal/text/checksum"
)

var noon = time.Date(2026, 1, 2, 12, 0, 0, 0, time.UTC)

func web() *local.ServiceDefinition {
	return &local.ServiceDefinition{
		ID: "Web", Name: "web", Tags: []string{"a"}, Port: 80, Weights: &catalog.Weights{Passing: 2, Warning: 1},
		Checks: []local.CheckDefinition{{ID: "service:web", Name: "alive", TTL: 10 * time.Second}},
	}
}

func open(t *testing.T, dir string) *Store {
	t.Helper()
	s, err := Open(dir)
	require.NoError(t, err)
	return s
}

func TestRoundTrip(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	s := open(t, dir)
	check := &local.CheckDefinition{ID: "disk", Name: "disk", HTTP: "http://x/", Interval: time.Second, Header: map[string][]string{"A": {"b"}}}
	require.Empty(t, s.Apply([]local.PersistOp{
		{Kind: local.PersistService, ID: "web", Service: web()},
		{Kind: local.PersistCheck, ID: "disk", Check: check},
		{Kind: local.PersistCheck, ID: "gone", Check: &local.CheckDefinition{ID: "gone"}},
		{Kind: local.PersistCheckState, ID: "service:web", State: &local.CheckState{Status: "passing", Output: "ok", Remaining: 8 * time.Second}},
		{Kind: local.PersistCheck, ID: "gone"},
		{Kind: local.PersistCheck, ID: "never there"},
	}, noon))

	p, problems, err := open(t, dir).Load(noon.Add(3 * time.Second))
	require.NoError(t, err)
	require.Empty(t, problems)
	require.Equal(t, []local.ServiceDefinition{*web()}, p.Services)
	require.Equal(t, []local.CheckDefinition{*check}, p.Checks)
	require.Equal(t, map[string]local.CheckState{"service:web": {Status: "passing", Output: "ok", Remaining: 5 * time.Second}}, p.States)
}

// A file that was cut short, at any byte, is set aside, and the others are loaded.
func TestTruncated(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	s := open(t, dir)
	other := &local.ServiceDefinition{ID: "db", Name: "db"}
	require.Empty(t, s.Apply([]local.PersistOp{
		{Kind: local.PersistService, ID: "web", Service: web()},
		{Kind: local.PersistService, ID: "db", Service: other},
	}, noon))
	path := s.path(local.PersistService, "web")
	whole, err := os.ReadFile(path)
	require.NoError(t, err)
	for n := range len(bytes.TrimSpace(whole)) {
		require.NoError(t, os.WriteFile(path, whole[:n], 0o600))
		p, problems, err := s.Load(noon)
		require.NoError(t, err)
		require.Equal(t, []local.ServiceDefinition{*other}, p.Services)
		require.Len(t, problems, 1)
		var corrupt *CorruptError
		require.ErrorAs(t, problems[0], &corrupt)
		require.Equal(t, filepath.Join(filepath.Dir(path), "corrupt", filepath.Base(path)), corrupt.Path)
		aside, err := os.ReadFile(corrupt.Path)
		require.NoError(t, err)
		require.Equal(t, whole[:n], aside)
	}
	_, problems, err := s.Load(noon)
	require.NoError(t, err)
	require.Empty(t, problems, "what was set aside is not looked at again")
}

// TestFlippedBits: a changed state is never taken for the saved one.
func TestFlippedBits(t *testing.T) {
	t.Parallel()
	s := open(t, t.TempDir())
	saved := local.CheckState{Status: "critical", Output: "no answer", Remaining: 8 * time.Second}
	require.Empty(t, s.Apply([]local.PersistOp{{Kind: local.PersistCheckState, ID: "web", State: &saved}}, noon))
	path := s.path(local.PersistCheckState, "web")
	whole, err := os.ReadFile(path)
	require.NoError(t, err)
	for i := range 8 * len(whole) {
		damaged := bytes.Clone(whole)
		damaged[i/8] ^= 1 << (i % 8)
		require.NoError(t, os.WriteFile(path, damaged, 0o600))
		p, problems, err := s.Load(noon)
		require.NoError(t, err)
		require.Empty(t, p.States, "bit %d", i)
		require.True(t, p.StatesLost)
		require.Len(t, problems, 1)
	}
	require.NoError(t, os.WriteFile(path, bytes.TrimSpace(whole), 0o600))
	p, _, err := s.Load(noon)
	require.NoError(t, err)
	require.Equal(t, saved, p.States["web"], "a file of an earlier release has no checksum")
}

func TestUnusable(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		content string
		newer   bool
	}{
		"no version":    {content: `{"service":{"ID":"web","Name":"web"}}`},
		"empty":         {content: `{"version":1}`},
		"another kind":  {content: `{"version":1,"check":{"ID":"web","Name":"web"}}`},
		"no name":       {content: `{"version":1,"service":{"ID":"web"}}`},
		"of no program": {content: `{"Service":{"ID":"web"}}`},
		"newer version": {content: `{"version":2,"service":{"ID":"web","Name":"web"}}`, newer: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := open(t, t.TempDir())
			path := s.path(local.PersistService, "web")
			require.NoError(t, os.WriteFile(path, []byte(test.content), 0o600))
			p, problems, err := s.Load(noon)
			require.NoError(t, err)
			require.Empty(t, p.Services)
			require.Len(t, problems, 1)
			require.ErrorContains(t, problems[0], filepath.Base(path))
			if test.newer {
				require.ErrorIs(t, problems[0], ErrVersion)
				require.FileExists(t, path)
			} else {
				require.NoFileExists(t, path)
			}
		})
	}
}

func TestOpenRemovesHalfWritten(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	s := open(t, dir)
	temp := s.path(local.PersistCheckState, "x") + durable.TempSuffix
	require.NoError(t, os.WriteFile(temp, []byte("{"), 0o600))
	open(t, dir)
	require.NoFileExists(t, temp)
}

// A failure leaves the old file as it was and does not keep others from being saved.
func TestApplyFailure(t *testing.T) {
	t.Parallel()
	s := open(t, t.TempDir())
	require.Empty(t, s.Apply([]local.PersistOp{{Kind: local.PersistService, ID: "web", Service: web()}}, noon))
	// A folder in the way of the temporary file makes writing fail.
	require.NoError(t, os.Mkdir(s.path(local.PersistService, "web")+durable.TempSuffix, 0o700))
	changed := web()
	changed.Port = 81
	failed := s.Apply([]local.PersistOp{
		{Kind: local.PersistService, ID: "web", Service: changed},
		{Kind: local.PersistCheck, ID: "disk", Check: &local.CheckDefinition{ID: "disk"}},
	}, noon)
	require.Len(t, failed, 1)
	require.ErrorContains(t, failed[0], `"web"`)
	require.Equal(t, web(), failed[0].Kept.Service)
	require.NoError(t, os.RemoveAll(s.path(local.PersistService, "web")+durable.TempSuffix))
	p, problems, err := s.Load(noon)
	require.NoError(t, err)
	require.Empty(t, problems)
	require.Equal(t, []local.ServiceDefinition{*web()}, p.Services)
	require.Len(t, p.Checks, 1)
}

// TestOutdatedState: the disk refuses a new state. After a restart, the old one must not count as the present one.
func TestOutdatedState(t *testing.T) {
	t.Parallel()
	s := open(t, t.TempDir())
	state := local.PersistOp{Kind: local.PersistCheckState, ID: "c", State: &local.CheckState{Status: "passing"}}
	require.Empty(t, s.Apply([]local.PersistOp{state}, noon))
	require.NoError(t, os.Mkdir(s.path(local.PersistCheckState, "c")+durable.TempSuffix, 0o700))
	state.State = &local.CheckState{Status: "critical"}
	require.Len(t, s.Apply([]local.PersistOp{state}, noon), 1)
	p, _, err := s.Load(noon)
	require.NoError(t, err)
	require.NotContains(t, p.States, "c")
}

func TestOpenFailure(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "services"), nil, 0o600))
	_, err := Open(dir)
	require.ErrorContains(t, err, "services")
}

func FuzzParse(f *testing.F) {
	f.Add([]byte(`{"version":1,"service":{"ID":"web","Name":"web","Checks":[{"ID":"c","TTL":10}]}}`))
	f.Add([]byte(`{"Service":{"ID":"a","Service":"web","Proxy":{}},"Token":"x","LocallyRegisteredAsSidecar":true}`))
	f.Add([]byte(`{"Check":{"CheckID":"c"},"ChkType":{"TTL":10,"ScriptArgs":["x"]}}`))
	f.Add([]byte(`{"CheckID":"c","Status":"passing","Expires":1}`))
	f.Add([]byte(`{"version":1,"state":{"check_id":"c","status":"passing","expires":"2026-01-02T12:00:00Z"}}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		parsed, err := newStore("").parse(data)
		if err == nil && (parsed.Version < 0 || parsed.Version > version) {
			t.Fatalf("version %d was accepted", parsed.Version)
		}
	})
}

// After a rollback, concord.5 would register the tags in such a file, however old they are.
func TestOpenRemovesSavedTags(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	s := open(t, dir)
	require.Empty(t, s.Apply([]local.PersistOp{{Kind: local.PersistService, ID: "web", Service: web()}}, noon))
	tags := s.path(local.PersistService, "web") + ".tags.tmp"
	require.NoError(t, os.WriteFile(tags, []byte(`{"version":1,"tags":{"ServiceID":"Web","Current":["primary"]}}`), 0o600))

	s = open(t, dir)
	require.NoFileExists(t, tags)
	p, problems, err := s.Load(noon)
	require.NoError(t, err)
	require.Empty(t, problems)
	require.Equal(t, []local.ServiceDefinition{*web()}, p.Services)
}

func TestAssignedPorts(t *testing.T) {
	t.Parallel()
	s := open(t, t.TempDir())
	expect := func(want local.AssignedPorts, failures int) {
		p, problems, err := open(t, s.root).Load(noon)
		require.NoError(t, err)
		require.Len(t, problems, failures)
		require.Equal(t, want, p.Ports)
	}
	ports := local.AssignedPorts{Sidecars: map[string]int{"a": 1}, Exposed: map[string]int{"b": 2}, Shared: []int{1}}
	require.Empty(t, s.Apply([]local.PersistOp{{Kind: local.PersistPorts, Ports: &ports}}, noon))
	expect(ports, 0)
	for _, shared := range [][]int{nil, {1}} {
		tagged := local.AssignedPorts{Shared: shared, Tags: map[string][]string{"db": {"v1"}}}
		require.Empty(t, s.Apply([]local.PersistOp{{Kind: local.PersistPorts, Ports: &tagged}}, noon))
		expect(tagged, 0)
	}
	require.NoError(t, os.Truncate(s.portsPath(), 20))
	expect(local.AssignedPorts{}, 1)
	expect(local.AssignedPorts{}, 0)
	require.Empty(t, s.Apply([]local.PersistOp{{Kind: local.PersistPorts, Ports: &ports}, {Kind: local.PersistPorts}}, noon))
	expect(local.AssignedPorts{}, 0)
}

func TestPortsOfANewerReleaseStay(t *testing.T) {
	t.Parallel()
	const newer = `{"version": 99, "sidecars": []}`
	s := open(t, t.TempDir())
	write := local.PersistOp{Kind: local.PersistPorts, Ports: &local.AssignedPorts{Sidecars: map[string]int{"a": 1}}}
	require.Empty(t, s.Apply([]local.PersistOp{write}, noon))
	require.NoError(t, os.WriteFile(s.portsPath(), []byte(newer), 0o600))
	for _, op := range []local.PersistOp{write, {Kind: local.PersistPorts}} {
		_, problems, err := s.Load(noon)
		require.NoError(t, err)
		require.Len(t, problems, 1)
		require.ErrorIs(t, problems[0], ErrVersion)
		require.Empty(t, s.Apply([]local.PersistOp{op}, noon))
		kept, err := os.ReadFile(s.portsPath())
		require.NoError(t, err)
		require.Equal(t, newer, string(kept))
	}

	require.NoError(t, os.Remove(s.portsPath()))
	_, problems, _ := s.Load(noon)
	require.Empty(t, problems)
	require.Empty(t, s.Apply([]local.PersistOp{write}, noon))
	require.FileExists(t, s.portsPath())
}

func TestUnreadableServiceIsNotTakenForGone(t *testing.T) {
	t.Parallel()
	for _, content := range []string{`{"version": 99}`, `{"ver`} {
		s := open(t, t.TempDir())
		for _, id := range []string{"Web", "gone"} {
			require.Empty(t, s.Apply([]local.PersistOp{
				{Kind: local.PersistCheck, ID: id, Check: &local.CheckDefinition{ID: id, ServiceID: id}}}, noon))
		}
		require.NoError(t, os.WriteFile(s.path(local.PersistService, "Web"), []byte(content), 0o600))
		for range 2 {
			p, _, err := s.Load(noon)
			require.NoError(t, err)
			require.Equal(t, []string{"Web"}, p.Unreadable)
		}
	}
}

func TestPortsOfConcord7Open(t *testing.T) {
	t.Parallel()
	const stored = `{"version":1,"sidecars":{"a":21000},"exposed":{"b":21500},"shared":[21000,0],"active":{"services":["c"],` +
		`"checks":["d"]},"denied":{"services":["e"],"checks":["f"]},"tags":{"g":["replica"]}}`
	s := open(t, t.TempDir())
	require.NoError(t, os.MkdirAll(filepath.Dir(s.portsPath()), 0o700))
	require.NoError(t, os.WriteFile(s.portsPath(), checksum.Append([]byte(stored)), 0o600))
	p, problems, err := s.Load(noon)
	require.NoError(t, err)
	require.Empty(t, problems)
	require.Equal(t, local.AssignedPorts{Sidecars: map[string]int{"a": 21000}, Exposed: map[string]int{"b": 21500},
		Shared: []int{21000}, Active: local.ActiveRivals{Services: []string{"c"}, Checks: []string{"d"}},
		Denied: local.DeniedClaims{Services: []string{"e"}, Checks: []string{"f"}},
		Tags:   map[string][]string{"g": {"replica"}}}, p.Ports)
}
