package definitions

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/node/local"
	"concord/catalog"
)

// registered is when the agent of Consul in testdata was stopped, with states that were good for an hour.
var registered = time.Unix(1798110288, 0).Add(-time.Hour)

func ofConsul(t *testing.T) string {
	dir := t.TempDir()
	require.NoError(t, os.CopyFS(dir, os.DirFS("testdata/consul")))
	return dir
}

// An agent of Consul 1.8.7 left these files. The names of its files are MD5 sums, those of newer releases are ours.
func TestDefinitionsOfConsul(t *testing.T) {
	t.Parallel()
	dir := ofConsul(t)
	var first local.Persisted
	for start := range 3 { // from the second one on, the files are ours
		p, problems, err := open(t, dir).Load(registered)
		require.NoError(t, err)
		require.Empty(t, problems)
		require.Len(t, p.Services, 3)
		require.Len(t, p.Checks, 7)
		if start == 0 {
			first = p
		}
		require.Equal(t, first, p)
	}
	services, checks := map[string]local.ServiceDefinition{}, map[string]local.CheckDefinition{}
	for _, s := range first.Services {
		services[s.ID] = s
	}
	for _, c := range first.Checks {
		checks[c.ID] = c
	}
	require.Equal(t, local.ServiceDefinition{ID: "db", Name: "db", Port: 5432, EnableTagOverride: true,
		TaggedAddresses: map[string]catalog.ServiceAddress{"wan": {Address: "1.2.3.4", Port: 1}},
		Weights:         &catalog.Weights{Passing: 3, Warning: 1}}, services["db"])
	sidecar := services["Web1-sidecar-proxy"]
	require.Equal(t, "Web1", sidecar.SidecarOf)
	require.Equal(t, "db", sidecar.Proxy.Config().Upstreams[0].DestinationName)
	require.Equal(t, local.CheckDefinition{ID: "disk", Name: "disk", Notes: "n", TCP: "127.0.0.1:24000",
		Interval: 7 * time.Second}, checks["disk"])
	require.Equal(t, local.KindMaintenance, new(checks["_service_maintenance:db"]).Kind())
	require.Equal(t, 2*time.Second, checks["service:Web1:2"].Timeout)
	require.Equal(t, local.CheckState{Status: "passing", Output: "fine", Remaining: time.Hour},
		first.States["service:Web1:1"])
}

// What a release without these copies and fields reads, and what it does with the rest.
func TestForEarlierReleases(t *testing.T) {
	t.Parallel()
	dir := ofConsul(t)
	_, _, err := open(t, dir).Load(registered)
	require.NoError(t, err)
	read := 0
	for _, folder := range []string{"services", "checks", "checks/state"} {
		files, err := os.ReadDir(filepath.Join(dir, folder))
		require.NoError(t, err)
		for _, e := range files {
			if e.IsDir() || filepath.Ext(e.Name()) == ".tmp" { // it removes these when it starts
				continue
			}
			text, err := os.ReadFile(filepath.Join(dir, folder, e.Name()))
			require.NoError(t, err)
			var old struct {
				Version int                      `json:"version"`
				Service *local.ServiceDefinition `json:"service"`
				Check   *local.CheckDefinition   `json:"check"`
				State   *state                   `json:"state"`
			}
			require.NoError(t, json.Unmarshal(text, &old))
			require.Equal(t, 1, old.Version)
			require.True(t, old.Service != nil && old.Service.Name != "" || old.Check != nil && old.Check.ID != "" ||
				old.State != nil && old.State.CheckID != "")
			read++
		}
	}
	require.Equal(t, 3+7+2, read)
}

// consuls are the files of a folder that Consul reads, by the IDs in them.
func consuls(t *testing.T, dir, folder string) map[string]map[string]any {
	all := map[string]map[string]any{}
	files, err := os.ReadDir(filepath.Join(dir, folder))
	require.NoError(t, err)
	for _, e := range files {
		if e.IsDir() {
			continue
		}
		text, err := os.ReadFile(filepath.Join(dir, folder, e.Name()))
		require.NoError(t, err)
		var f struct {
			Service, Check struct{ ID, CheckID, Service, Interval string }
		}
		if json.Unmarshal(text, &f) != nil { // Consul logs it, and goes on
			continue
		}
		var content map[string]any
		require.NoError(t, json.Unmarshal(text, &content))
		if f.Service.Service != "" {
			all[f.Service.ID] = content
		} else {
			require.NotEmpty(t, f.Check.CheckID, "Consul does not start without a name")
			all[f.Check.CheckID] = content
		}
	}
	return all
}

// Consul finds each service and check that is registered here, also with the secret that only Consul kept.
func TestForConsul(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	require.NoError(t, os.MkdirAll(filepath.Join(dir, "services"), 0o700))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "services", "x"),
		[]byte(`{"Token":"secret","Service":{"ID":"old","Service":"old"},"Source":"remote"}`), 0o600))
	s := open(t, dir)
	p, problems, err := s.Load(noon)
	require.NoError(t, err)
	require.Empty(t, problems)
	require.Equal(t, []byte(catalog.Fingerprint("secret")), p.Services[0].Token)

	alone := local.CheckDefinition{ID: "alone", Name: "alone", HTTP: "http://x/", Interval: time.Second}
	apply := func(ops ...local.PersistOp) { require.Empty(t, s.Apply(ops, noon)) }
	apply(local.PersistOp{Kind: local.PersistService, ID: "Web", Service: web()},
		local.PersistOp{Kind: local.PersistCheck, ID: "alone", Check: &alone})
	services, checks := consuls(t, dir, "services"), consuls(t, dir, "checks")
	require.Len(t, services, 2)
	require.Equal(t, "secret", services["old"]["Token"])
	require.Len(t, checks, 2)
	require.EqualValues(t, 10*time.Second, checks["service:web"]["ChkType"].(map[string]any)["TTL"])
	require.Equal(t, "http://x/", checks["alone"]["ChkType"].(map[string]any)["HTTP"])

	// A check of a service may become one of its own, and end.
	moved, without := web().Checks[0], web()
	without.Checks = nil
	apply(local.PersistOp{Kind: local.PersistService, ID: "Web", Service: without},
		local.PersistOp{Kind: local.PersistCheck, ID: moved.ID, Check: &moved})
	require.Len(t, consuls(t, dir, "checks"), 2)
	apply(local.PersistOp{Kind: local.PersistCheck, ID: moved.ID}, local.PersistOp{Kind: local.PersistService, ID: "Web"})
	require.Len(t, consuls(t, dir, "services"), 1)
	require.Len(t, consuls(t, dir, "checks"), 1)
}

// However often we start, Consul finds its secrets again. It cannot register anything without them.
func TestSecretsStayForConsul(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for folder, text := range map[string]string{"services": `{"Token":"secret","Service":{"ID":"old","Service":"old"}}`,
		"checks": `{"Token":"secret","Check":{"CheckID":"alone","Name":"alone"},"ChkType":{"TTL":1000000000}}`} {
		require.NoError(t, os.MkdirAll(filepath.Join(dir, folder), 0o700))
		require.NoError(t, os.WriteFile(filepath.Join(dir, folder, "x"), []byte(text), 0o600))
	}
	for range 3 {
		s := open(t, dir)
		p, problems, err := s.Load(noon)
		require.NoError(t, err)
		require.Empty(t, problems)
		require.Equal(t, "secret", consuls(t, dir, "services")["old"]["Token"])
		require.Equal(t, "secret", consuls(t, dir, "checks")["alone"]["Token"])
		p.Services[0].Tags, p.Checks[0].Notes = append(p.Services[0].Tags, "new"), p.Checks[0].Notes+"new"
		require.Empty(t, s.Apply([]local.PersistOp{{Kind: local.PersistService, ID: "old", Service: &p.Services[0]},
			{Kind: local.PersistCheck, ID: "alone", Check: &p.Checks[0]}}, noon))
	}
}

// Consul gives a file another name if the ID has capital letters, and writes its own beside ours before 1.11.
func TestYoungerFileCounts(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	s := open(t, dir)
	require.Empty(t, s.Apply([]local.PersistOp{{Kind: local.PersistService, ID: "Web", Service: web()}}, noon))
	own := s.path(local.PersistService, "Web")
	other := filepath.Join(dir, "services", "other")
	require.NoError(t, os.WriteFile(other, []byte(`{"Service":{"ID":"Web","Service":"web","Port":81}}`), 0o600))
	for _, younger := range []struct {
		path string
		port int
	}{{own, 80}, {other, 81}} {
		copied := t.TempDir()
		require.NoError(t, os.CopyFS(copied, os.DirFS(dir)))
		name, err := filepath.Rel(dir, younger.path)
		require.NoError(t, err)
		require.NoError(t, os.Chtimes(filepath.Join(copied, name), time.Time{}, time.Now().Add(time.Hour)))
		p, problems, err := open(t, copied).Load(noon)
		require.NoError(t, err)
		require.Empty(t, problems)
		require.Len(t, p.Services, 1)
		require.Equal(t, younger.port, p.Services[0].Port)
		require.NoFileExists(t, filepath.Join(copied, "services", "other"))
	}
}

// A definition that only Consul understands stays for Consul. What nobody can read goes where Consul does not look,
// also if an earlier release left it.
func TestFilesThatStay(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	strange := filepath.Join(dir, "services", "strange")
	require.NoError(t, os.MkdirAll(filepath.Dir(strange), 0o700))
	require.NoError(t, os.WriteFile(strange, []byte(`{"Service":{"ID":"x","Service":"x","Proxy":{"New":1}}}`), 0o600))
	require.NoError(t, os.WriteFile(strange+".corrupt", []byte(`{"version":1,"service":{"ID":"x"}}`), 0o600))
	_, problems, err := open(t, dir).Load(noon)
	require.NoError(t, err)
	require.Len(t, problems, 1)
	require.ErrorIs(t, problems[0], errUnread)
	require.FileExists(t, strange)
	require.NoFileExists(t, strange+".corrupt")
	require.FileExists(t, filepath.Join(dir, "services", "corrupt", "strange.corrupt"))
}

// Consul has a file for each of two IDs that differ only in case.
func TestConsulsIDsInAnotherCase(t *testing.T) {
	t.Parallel()
	s, err := Open(t.TempDir())
	require.NoError(t, err)
	for i, id := range []string{"Web-1", "web-1"} {
		name := filepath.Join(s.dir(local.PersistService), string(rune('a'+i)))
		require.NoError(t, os.WriteFile(name, []byte(`{"Service":{"ID":"`+id+`","Service":"web"}}`), 0o600))
	}
	for range 2 { // the first load has rewritten the files
		p, problems, err := s.Load(noon)
		require.NoError(t, err)
		require.Empty(t, problems)
		require.Len(t, p.Standby.Services, 1)
		require.ElementsMatch(t, []string{"Web-1", "web-1"}, []string{p.Services[0].ID, p.Standby.Services[0].ID})
	}
}
