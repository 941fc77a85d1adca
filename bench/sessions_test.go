package bench

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"concord/agent/test/testcluster"
	"concord/catalog"
)

// processorTime is what a process has used so far, in the ticks of Linux: 10 ms.
func processorTime(b *testing.B, pid int) time.Duration {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	require.NoError(b, err)
	_, rest, _ := strings.Cut(string(stat), ") ")
	fields := strings.Fields(rest)
	user, err := strconv.Atoi(fields[11])
	require.NoError(b, err)
	system, err := strconv.Atoi(fields[12])
	require.NoError(b, err)
	return time.Duration(user+system) * 10 * time.Millisecond
}

// each calls f for each number below n, some at the same time.
func each(b *testing.B, n int, f func(i int) error) {
	var all errgroup.Group
	all.SetLimit(64)
	for i := range n {
		all.Go(func() error { return f(i) })
	}
	require.NoError(b, all.Wait())
}

// newSessions creates sessions that need a renewal each TTL.
func newSessions(b *testing.B, c *http.Client, base string, n int, ttl string) []string {
	ids := make([]string, n)
	each(b, n, func(i int) error {
		out, err := ask(c, http.MethodPut, base+"/v1/session/create", fmt.Appendf(nil, `{"TTL":%q}`, ttl))
		if err != nil {
			return err
		}
		var created struct{ ID string }
		err = json.Unmarshal(out, &created)
		ids[i] = created.ID
		return err
	})
	return ids
}

// BenchmarkSessions has 10,000 sessions of a client agent in a cluster of three servers. "renewals" renews each every 5
// seconds, and tells how much of a core that costs the leader. "locks" takes locks and gives them back as fast as 64
// clients of the leader can.
func BenchmarkSessions(b *testing.B) {
	cluster := testcluster.StartCluster(b)
	leader, _ := cluster.Leader(cluster.Servers...)
	pid, c := leader.Cmd.Process.Pid, client()
	agent, direct := fmt.Sprintf("http://127.0.0.1:%d", cluster.Client.HTTP), fmt.Sprintf("http://127.0.0.1:%d", leader.HTTP)
	ids := newSessions(b, c, agent, 10_000, "1h")
	b.Run("renewals", func(b *testing.B) {
		before, began := processorTime(b, pid), time.Now()
		spread(b, 64, func(_, i int) error {
			time.Sleep(time.Until(began.Add(time.Duration(i) * 5 * time.Second / time.Duration(len(ids)))))
			return do(c, http.MethodPut, agent+"/v1/session/renew/"+ids[i%len(ids)], nil)
		})
		b.ReportMetric(100*(processorTime(b, pid)-before).Seconds()/time.Since(began).Seconds(), "%core")
	})
	b.Run("locks", func(b *testing.B) {
		spread(b, 64, func(w, _ int) error {
			key := fmt.Sprintf("%s/v1/kv/lock/%d?", direct, w)
			if err := do(c, http.MethodPut, key+"acquire="+ids[w], nil); err != nil {
				return err
			}
			return do(c, http.MethodPut, key+"release="+ids[w], nil)
		})
	})
}

// BenchmarkLocksInFailover kills the leader while clients hold 1,000 locks. It tells how many locks were lost, and how
// long no session could be renewed.
func BenchmarkLocksInFailover(b *testing.B) {
	cluster := testcluster.StartCluster(b)
	leader, follower := cluster.Leader(cluster.Servers...)
	base, c := fmt.Sprintf("http://127.0.0.1:%d", follower.HTTP), client()
	ids := newSessions(b, c, base, 1000, "20s")
	each(b, len(ids), func(i int) error {
		return do(c, http.MethodPut, fmt.Sprintf("%s/v1/kv/held/%d?acquire=%s", base, i, ids[i]), nil)
	})
	leader.Cmd.Process.Signal(syscall.SIGKILL)
	killed := time.Now()
	for {
		err := do(c, http.MethodPut, base+"/v1/session/renew/"+ids[0], nil)
		if err == nil {
			break
		}
		require.Less(b, time.Since(killed), 10*time.Second, err)
	}
	b.ReportMetric(float64(time.Since(killed).Milliseconds()), "ms-without-renewal")
	for end := time.Now().Add(30 * time.Second); time.Now().Before(end); {
		each(b, len(ids), func(i int) error { return do(c, http.MethodPut, base+"/v1/session/renew/"+ids[i], nil) })
	}
	lost := len(ids)
	for _, e := range testcluster.Get[[]catalog.DirEntry](follower, "/v1/kv/held/?recurse") {
		if e.Session != "" && e.LockIndex == 1 {
			lost--
		}
	}
	b.ReportMetric(float64(lost), "locks-lost")
}
