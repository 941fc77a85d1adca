package machine

import (
	"fmt"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/catalog"
	"concord/raft"
	"concord/store"
	"concord/store/pebblestore"
)

type pebbles struct{ memory }

func (pebbles) Open() (store.Store, error) {
	return pebblestore.Open("db", pebblestore.Options{FS: vfs.NewMem()})
}

// BenchmarkApply applies registrations of new nodes, and writes of keys, 16 at once.
func BenchmarkApply(b *testing.B) {
	for name, command := range map[string]func(i int) catalog.Command{
		"register": func(i int) catalog.Command {
			return &catalog.Register{Node: fmt.Sprintf("node-%d", i), Address: "192.0.2.1",
				Service: &catalog.NodeService{ID: "web", Service: fmt.Sprintf("web-%d", i%512), Port: i % 60000, Tags: []string{"a"}},
				Check:   &catalog.HealthCheck{CheckID: "service:web", Name: "web", Status: "passing", ServiceID: "web"}}
		},
		"key": func(i int) catalog.Command {
			return &catalog.KVWrite{Op: catalog.KVSet, Key: fmt.Sprintf("key-%d", i%1000), Value: make([]byte, 256)}
		},
	} {
		b.Run(name, func(b *testing.B) {
			m, err := Open(pebbles{})
			require.NoError(b, err)
			defer m.Close()
			b.ReportAllocs()
			var entries []raft.Entry
			for i := 1; b.Loop(); i++ {
				entries = append(entries, raft.Entry{Index: uint64(i), Term: 1, Type: raft.EntryCommand, Data: wire.AppendCommand(nil, command(i))})
				if len(entries) == 16 {
					if _, err := m.Apply(entries); err != nil {
						b.Fatal(err)
					}
					entries = entries[:0]
				}
			}
		})
	}
}
