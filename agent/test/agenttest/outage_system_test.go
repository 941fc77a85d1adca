//go:build system

package agenttest

import (
	"crypto/sha256"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"concord/internal/sys/durable"
)

// otherCalls has a request for each route that localCalls lacks, except the one that stops the agent.
func otherCalls(a *Agent) (requests []string) {
	paths := get[struct{ Paths map[string]map[string]any }](a, "/v1/openapi.json").Paths
	argument := regexp.MustCompile(`\{.*?\}`)
	for _, path := range slices.Sorted(maps.Keys(paths)) {
		for _, method := range slices.Sorted(maps.Keys(paths[path])) {
			route := strings.ToUpper(method) + " " + path
			pattern := regexp.MustCompile(`^` + argument.ReplaceAllString(route, `[^? ]*`) + `($|[? ])`)
			if route != "PUT /v1/agent/leave" &&
				!slices.ContainsFunc(localCalls, func(c localCall) bool { return pattern.MatchString(c.request) }) {
				requests = append(requests, argument.ReplaceAllString(route, "0b5e55ed-0000-4000-8000-000000000001")+" {}")
			}
		}
	}
	require.Greater(a.w, len(requests), 100)
	return requests
}

// Without servers, a client agent serves all that needs none, and soon. All else fails instead of hanging or guessing.
func TestServersAway(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c, a := outageCluster(w, true)
		c.loseServers(3)
		for _, request := range otherCalls(a) {
			assert.GreaterOrEqual(w, c.send(request).Status, 400, "%s needs no server: add it to localCalls", request)
		}
		for header, ok := range map[string]bool{"max-age=10": false, "max-age=10, stale-if-error=3600": true} {
			r := a.Do(time.Minute, "GET", "/v1/catalog/datacenters?cached", "", "Cache-Control", header)
			assert.Equal(w, ok, r.OK(), header)
		}
		for _, l := range lookups {
			assert.Equal(w, l.away, a.lookup(l.name, l.kind).Rcode, l.name)
		}
		a.leave()
	})
}

// fillDisk makes each write to the data directory fail, while files can still be read and removed: it puts a
// directory in the place of each temporary file.
func fillDisk(a *Agent) (free func()) {
	files := []string{filepath.Join(a.DataDir, "acl-tokens.json")}
	for _, id := range []string{"new", "beat", "_node_maintenance", "_service_maintenance:web"} {
		for _, dir := range []string{"services", "checks", "checks/state"} {
			files = append(files, filepath.Join(a.DataDir, dir, fmt.Sprintf("%x", sha256.Sum256([]byte(id)))))
		}
	}
	require.NoError(a.w, filepath.WalkDir(a.DataDir, func(path string, e fs.DirEntry, err error) error {
		if err == nil && !e.IsDir() {
			files = append(files, path)
		}
		return err
	}))
	for _, file := range files {
		require.NoError(a.w, os.MkdirAll(filepath.Join(file+durable.TempSuffix, "full"), 0o700))
	}
	return func() {
		for _, file := range files {
			require.NoError(a.w, os.RemoveAll(file+durable.TempSuffix))
		}
	}
}

// With a full disk, a client agent refuses only what it would forget at a restart.
func TestFullDisk(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c, a := outageCluster(w, true)
		others, usual := otherCalls(a), map[string]int{}
		for range 2 { // the first round creates and deletes records
			for _, request := range others {
				usual[request] = c.send(request).Status
			}
		}
		fillDisk(a)
		for _, call := range localCalls {
			r := c.send(call.request)
			assert.Equal(w, !call.needsDisk, r.OK(), "%s: %+v", call.request, r)
		}
		for _, request := range others {
			assert.Equal(w, usual[request], c.send(request).Status, request)
		}
		for _, l := range lookups {
			assert.Equal(w, dns.RcodeSuccess, a.lookup(l.name, l.kind).Rcode, l.name)
		}
		a.leave()
	})
}

// Maintenance mode drains an instance on a full disk, and is saved once there is room.
func TestMaintenanceOnAFullDisk(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		_, a := outageCluster(w, false)
		free := fillDisk(a)
		a.run("maint", "-enable", "-service=web")
		require.Equal(w, dns.RcodeNameError, a.lookup("web.service.consul", dns.TypeA).Rcode)
		a.awaitLog("maintenance mode is enabled, but would not survive a restart")
		a.run("maint", "-enable")
		a.run("maint", "-disable")
		time.Sleep(time.Minute)
		free()
		time.Sleep(time.Minute)
		fillDisk(a) // it was saved by now, and not as the agent stops
		a.Restart()
		checks := a.Get("/v1/agent/checks")
		require.Contains(w, checks, "_service_maintenance:web")
		require.NotContains(w, checks, "_node_maintenance")
	})
}
