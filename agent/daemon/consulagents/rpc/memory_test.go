package rpc_test

import (
	"bytes"
	"fmt"
	"net"
	"regexp"
	"runtime/pprof"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/yamux"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"concord/agent/daemon/consulagents/rpc"
	"concord/agent/test/testcluster"
)

func TestWhoFillsTheMemoryIsCutOff(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	filler := make([]byte, 200<<10)
	large := encoded("KVS.Get", obj{"Key": "a", "MinQueryIndex": 1 << 40, "Filler": filler})
	for name, c := range map[string]struct {
		request []byte
		streams int
	}{"unfinished": {large[:len(large)-1], 20}, "blocking": {large, 20}, "one byte each": {large[:1], 1000},
		"no byte": {nil, 1000}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			server, log := bare(t, s, rpc.Config{})
			server.SetMemory(1 << 20)
			server.SetPatience(testcluster.Patience)
			conn, ended := piped(t, server, 4)
			session := streams(t, conn)
			go func() {
				for range c.streams {
					if stream, err := session.Open(); err == nil {
						_, _ = stream.Write(c.request) // until the connection ends
					}
				}
			}()
			awaitEnd(t, ended)
			require.Contains(t, log.String(), "this connection holds the most")
			other, _ := piped(t, server, 0)
			require.True(t, read[bool](t, newLine(other), "KVS.Apply", setKey("b", string(filler))))
			awaitIdle(t, server)
		})
	}
}

// An agent may send much more than the budget has, one request after the other, and side by side.
func TestLargeRequestsReleaseTheirMemory(t *testing.T) {
	t.Parallel()
	server, _ := bare(t, newSite(t), rpc.Config{})
	server.SetMemory(2 << 20)
	conn, _ := piped(t, server, 4)
	session, value := streams(t, conn), string(bytes.Repeat([]byte{0}, 300<<10))
	var wg sync.WaitGroup
	for i := range 4 {
		l := openLine(t, session)
		wg.Go(func() {
			defer l.Close()
			for range 5 {
				_, err := l.call("KVS.Apply", setKey(fmt.Sprint(i), value))
				assert.NoError(t, err)
			}
		})
	}
	wg.Wait()
	awaitIdle(t, server)
}

// In a burst, an agent sends the first parts of all requests before it completes one.
func TestAWritersBurstSucceeds(t *testing.T) {
	t.Parallel()
	server, _ := bare(t, newSite(t), rpc.Config{})
	server.SetMemory(1 << 20)
	server.SetPatience(testcluster.Patience)
	conn, _ := piped(t, server, 4)
	session := streams(t, conn)
	lines := []*line{openLine(t, session)}
	require.True(t, read[bool](t, lines[0], "KVS.Apply", setKey("a", "small")))
	for range 7 {
		lines = append(lines, openLine(t, session))
	}
	request := encoded("KVS.Apply", setKey("a", string(make([]byte, 300<<10))))
	for _, part := range [][]byte{request[:256<<10], request[256<<10:]} {
		for _, l := range lines {
			_, err := l.Write(part)
			require.NoError(t, err)
		}
	}
	for _, l := range lines {
		reply, err := l.receive()
		require.NoError(t, err)
		require.Equal(t, true, reply)
		l.Close()
	}
	awaitIdle(t, server)
}

// lingering is a connection whose Close returns only when done is closed.
type lingering struct {
	net.Conn
	done chan struct{}
}

func (l lingering) Close() error {
	<-l.done
	return l.Conn.Close()
}

// In yamux v0.1.2 the readers of all streams spin while their session closes. The test cannot use synctest, because
// yamux shares its timers between all sessions.
func TestReadersSleepWhileASessionCloses(t *testing.T) {
	near, far := net.Pipe()
	streams(t, far)
	conn := lingering{near, make(chan struct{})}
	defer close(conn.done)
	session, err := yamux.Server(conn, nil)
	require.NoError(t, err)
	stream, err := session.Open()
	require.NoError(t, err)
	go session.Close()
	<-session.CloseChan()
	go readOneByte(stream)
	asleep := regexp.MustCompile(`\[select[^\n]*\n(?:[^\n]+\n)*?[^\n]*\.readOneByte\(`)
	require.Eventually(t, func() bool {
		var dump bytes.Buffer
		return pprof.Lookup("goroutine").WriteTo(&dump, 2) == nil && asleep.Match(dump.Bytes())
	}, testcluster.Patience, time.Millisecond)
}

func readOneByte(from net.Conn) { _, _ = from.Read(make([]byte, 1)) }

func TestHandshakeTimeoutHolds(t *testing.T) {
	t.Parallel()
	server, _ := bare(t, newSite(t), rpc.Config{HandshakeTimeout: time.Millisecond})
	server.SetPatience(time.Hour)
	_, ended := piped(t, server)
	awaitEnd(t, ended)
}
