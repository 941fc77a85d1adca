package node

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestClientReportsThatTheDataIsGone(t *testing.T) {
	t.Parallel()
	for name, remedy := range map[string]func(old, empty *host){
		"replaces_cluster":              func(old, empty *host) { empty.giveUp(old.Cluster()) },
		"a backup":                      func(old, empty *host) { restoreFrom(old.c.t, empty, old) },
		"a backup that names no origin": func(_, empty *host) { empty.restore(empty.archive()) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c, old, client := oneAndOne(t)
			empty := old
			for range 2 {
				empty.crash()
				empty = c.newServer(old.cfg.Name, nil)
				empty.giveUp("0123456789abcdef") // left from an earlier rebuild
				client.seeks(empty.at())
				client.requireWritesTo(empty)
			}
			client.crash()
			client.reboot()
			client.seeks(empty.at())
			for _, h := range []*host{client, empty} {
				require.Equal(t, old.Cluster(), h.LostCluster())
				require.True(t, h.said(dataIsGone))
			}
			remedy(old, empty)
			c.within(5*time.Second, "its end", func() bool { return client.LostCluster()+empty.LostCluster() == "" })
			client.crash()
			client.reboot()
			require.Empty(t, client.LostCluster())
		})
	}
}
