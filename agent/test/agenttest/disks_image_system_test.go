//go:build system

package agenttest

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"concord/store/raftlog"
)

// diskImage describes the data directories of three servers after a power failure. Each server has installed a
// snapshot, has compacted its log, and has acknowledged writes that are in several segments and not in its state.
type diskImage struct {
	Ledger ledger
	Leader int
	Token  string
	Taken  time.Time
}

const diskConfig = `disable_coordinates = true, raft_trailing_logs = 4, raft_snapshot_interval = "5s"
	performance { raft_multiplier = 1 }, autopilot { server_stabilization_time = "1s" }
	acl { enable_token_persistence = true }
	services = [{ name = "api", port = 80, connect { sidecar_service { check { ttl = "1h" } } } }]`

const imageSecret = "YSBqb2luIHNlY3JldCBmb3IgdGVzdHMsIDMyIGJ5dGU="

// imageCluster has the same names and addresses in each world.
func imageCluster(w *World, secure bool) *Cluster {
	c := w.NewCluster(Spec{Servers: 3, Encrypt: !secure, Config: diskConfig})
	if secure {
		each(c.Servers, func(s *Agent) { s.closeWith(imageSecret) })
	}
	return c
}

func imageDir(images string, secure bool) string {
	return filepath.Join(images, fmt.Sprint("secure-", secure))
}

func saveImage(w *World, images string, secure bool) {
	c, dir := imageCluster(w, secure), imageDir(images, secure)
	for _, s := range c.Servers {
		s.LogSizes = raftlog.Sizes{Segment: 16 << 10}
	}
	if secure {
		(&secureFleet{w: w, servers: c.Servers, secret: imageSecret}).start()
	} else {
		startFromSnapshots(c)
	}
	writeSmallFiles(c.Start())
	image := diskImage{Token: c.Servers[0].Token}
	image.Ledger.writeEarly(c.Leader())
	compactLogs(c)
	for slices.ContainsFunc(c.Servers, lacksLogBlocks) {
		require.True(w, image.Ledger.write(c.Leader(), tableValue))
	}
	image.Ledger.settle()
	image.Leader, image.Taken = slices.Index(c.Servers, c.Leader()), time.Now()
	synctest.Wait()
	for _, s := range c.Servers {
		require.NoError(w, os.CopyFS(filepath.Join(dir, s.Name), os.DirFS(s.DataDir)))
	}
	text, err := json.Marshal(image)
	require.NoError(w, err)
	require.NoError(w, os.WriteFile(filepath.Join(dir, "image.json"), text, 0o600))
}

// loadImage replaces the data directories of servers that do not run.
func loadImage(c *Cluster, dir string) (image diskImage) {
	require.NoError(c.w, json.Unmarshal(contentsOf(c.w, filepath.Join(dir, "image.json")), &image))
	for _, s := range c.Servers {
		s.Token = image.Token
		removeFolder(c.w, s.DataDir)
		require.NoError(c.w, os.CopyFS(s.DataDir, os.DirFS(filepath.Join(dir, s.Name))))
	}
	time.Sleep(time.Until(image.Taken))
	return image
}

func startFromSnapshots(c *Cluster) {
	compactLogs(c.Start())
	each(c.Servers, (*Agent).Restart) // A leader would send compacted entries from its cache.
	c.Start()
	for _, s := range c.Servers {
		s.Stop()
		removeFolder(c.w, filepath.Join(s.DataDir, "server"))
		c.Leader()
		c.Start()
		c.w.await("all servers to vote", func() bool { return allReady(c.Servers) })
	}
}

func writeSmallFiles(c *Cluster) {
	for _, s := range c.Servers {
		s.Put("/v1/agent/service/register", `{"Name": "web"}`)
		s.Put("/v1/agent/check/register", `{"Name": "job", "TTL": "1h"}`)
		s.Put("/v1/agent/check/pass/job", "")
		if s.Token != "" {
			s.Put("/v1/agent/token/dns", fmt.Sprintf(`{"Token": %q}`, s.Token))
		}
		s.Put("/v1/event/fire/deploy", "")
	}
}

// compactLogs makes each server flush its state once, and drop the entries before that.
func compactLogs(c *Cluster) {
	leader := c.Leader()
	for _, threshold := range []int{1, 16384} {
		for range 8 {
			leader.Put("/v1/kv/filler", time.Now().String())
		}
		time.Sleep(5 * time.Second)
		for _, s := range c.Servers {
			s.Config = append(s.Config, fmt.Sprint("raft_snapshot_threshold = ", threshold))
			s.Put("/v1/agent/reload", "")
		}
	}
}

// lacksLogBlocks tells whether a log has no middle segment, or too few groups or zeros in the newest one.
func lacksLogBlocks(s *Agent) bool {
	segments := s.matching(logSegments)
	groups := len(logGroups(contentsOf(s.w, segments[len(segments)-1])))
	return len(segments) < 3 || groups < 5 || groups > 12
}

func allReady(servers []*Agent) bool {
	return !slices.ContainsFunc(servers, func(s *Agent) bool { return !s.Try("GET", "/v1/agent/ready?voter", "").OK() })
}
