package rpc_test

import (
	"fmt"
	"io"
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/daemon/consulagents/rpc/codec"
)

// repeat makes the same call again and again over a stream, with little work of its own.
func repeat(b *testing.B, l *line, method string, args obj) {
	_, err := l.call(method, args)
	require.NoError(b, err)
	request, answer := encoded(method, args), make([]byte, 4<<20)
	b.ReportAllocs()
	for b.Loop() {
		_, err := l.Write(request)
		for frame, got, complete := (codec.Frame{Left: 2}), 0, false; !complete && err == nil; {
			var n int
			if n, err = l.Read(answer[got:]); err == nil {
				got += n
				complete, err = frame.Scan(answer[:got])
			}
		}
		require.NoError(b, err)
	}
}

func instance(node int) obj {
	return obj{"Node": fmt.Sprint("n", node), "Address": "127.0.0.9", "NodeMeta": obj{"rack": "r1"},
		"Service": obj{"Service": "web", "Port": 80, "Tags": []string{"a", "b"}},
		"Check":   obj{"Name": "alive", "ServiceID": "web", "Status": "passing"}}
}

func BenchmarkCalls(b *testing.B) {
	l := newSite(b).line()
	for i := range 100 {
		read[obj](b, l, "Catalog.Register", instance(i))
	}
	b.Run("Ping", func(b *testing.B) { repeat(b, l, "Status.Ping", nil) })
	b.Run("SetKey", func(b *testing.B) { repeat(b, l, "KVS.Apply", setKey("a", "1")) })
	b.Run("Register", func(b *testing.B) { repeat(b, l, "Catalog.Register", instance(0)) })
	b.Run("100Instances", func(b *testing.B) { repeat(b, l, "Health.ServiceNodes", obj{"ServiceName": "web"}) })
}

// BenchmarkIdleAgents tells what an agent costs a server between two calls. Run it with -benchtime=1000x.
func BenchmarkIdleAgents(b *testing.B) {
	s := newSite(b, "limits { rpc_max_conns_per_client = 100000 }")
	used := func() (bytes, goroutines float64) {
		var m runtime.MemStats
		runtime.GC()
		runtime.GC() // for what pools have
		runtime.ReadMemStats(&m)
		return float64(m.HeapAlloc + m.StackInuse), float64(runtime.NumGoroutine())
	}
	call := encoded("Catalog.NodeServiceList", obj{"Node": "s1"})
	// The frame of yamux that opens a stream with some data. So this side needs no goroutine and no buffer.
	frame := append([]byte{4, 0, 0, 0, 1, 0, 0, 0, 1, 0, 0, 0, byte(len(call))}, call...)
	bytes, goroutines := used()
	for b.Loop() {
		_, err := io.ReadFull(s.dial(frame...), make([]byte, 100))
		require.NoError(b, err)
	}
	nowBytes, nowGoroutines := used()
	b.ReportMetric((nowBytes-bytes)/float64(b.N), "B/agent")
	b.ReportMetric((nowGoroutines-goroutines)/float64(b.N), "goroutines/agent")
}
