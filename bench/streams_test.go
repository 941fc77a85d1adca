package bench

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"net"
	"net/http"
	_ "net/http/pprof" // tells the memory of the bare server
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/test/testcluster"
)

const streams = 5000

// BenchmarkStreams has 5,000 clients of /v1/stream. "common" wakes all by one write. With "own", each follows a key of
// its own. "bare" is a handler that does nothing but write the same bytes to as many parked clients.
func BenchmarkStreams(b *testing.B) {
	agent := testcluster.NewAgent(b, "server-1", map[string]any{"server": true, "bootstrap_expect": 1,
		"limits": map[string]any{"http_max_conns_per_client": 3 * streams}, "enable_debug": true})
	agent.Start()
	agent.WaitForLeader()
	address := net.JoinHostPort(agent.Host, strconv.Itoa(agent.HTTP))
	writes := 0
	wake := func() {
		writes++ // the same value again would wake nobody
		agent.Must(http.MethodPut, "/v1/kv/common", writes)
	}
	wake()
	b.Run("common", func(b *testing.B) {
		fanOut(b, agent.Cmd.Process.Pid, address, wake, func(int) string { return "/v1/stream?read=a:/v1/kv/common" })
	})
	b.Run("own", func(b *testing.B) {
		before := live(b, address)
		all := open(b, address, func(i int) string { return fmt.Sprintf("/v1/stream?read=a:/v1/kv/own/%d", i) })
		b.ReportMetric((live(b, address)-before)/streams, "KiB/stream")
		all.close()
	})
	b.Run("bare", func(b *testing.B) {
		pid, address := bareStreams(b)
		wake := func() {
			_, err := ask(http.DefaultClient, http.MethodPut, "http://"+address+"/wake", nil)
			require.NoError(b, err)
		}
		fanOut(b, pid, address, wake, func(int) string { return "/" })
	})
}

// fanOut wakes all streams b.N times.
func fanOut(b *testing.B, pid int, address string, wake func(), path func(int) string) {
	before := live(b, address)
	all := open(b, address, path)
	defer all.close()
	memory := live(b, address) - before
	used := processorTime(b, pid)
	b.ResetTimer()
	for range b.N {
		all.events.Add(streams)
		wake()
		all.events.Wait()
	}
	b.StopTimer()
	b.ReportMetric(memory/streams, "KiB/stream")
	b.ReportMetric(float64((processorTime(b, pid)-used).Microseconds())/float64(b.N)/streams, "µs-CPU/stream")
}

// opened are streams that were opened together.
type opened struct {
	conns  []net.Conn
	events sync.WaitGroup // that are to come
}

// open opens streams, and waits for the first event of each.
func open(b *testing.B, address string, path func(int) string) *opened {
	all := &opened{conns: make([]net.Conn, streams)}
	all.events.Add(streams)
	each(b, streams, func(i int) (err error) {
		if all.conns[i], err = net.Dial("tcp", address); err != nil {
			return err
		}
		go all.follow(all.conns[i])
		_, err = fmt.Fprintf(all.conns[i], "GET %s HTTP/1.1\r\nHost: localhost\r\n\r\n", path(i))
		return err
	})
	all.events.Wait()
	return all
}

func (all *opened) follow(c net.Conn) {
	p := make([]byte, 1024)
	for {
		n, err := c.Read(p)
		if err != nil {
			return
		}
		for range bytes.Count(p[:n], []byte("data: ")) {
			all.events.Done()
		}
	}
}

func (all *opened) close() {
	for _, c := range all.conns {
		_ = c.Close()
	}
}

var heapAndStacks = regexp.MustCompile(`# (?:HeapAlloc|Stack) = (\d+)`)

// live is the memory that a process uses after a collection, in KiB.
func live(b *testing.B, address string) (kilobytes float64) {
	text, err := ask(http.DefaultClient, http.MethodGet, "http://"+address+"/debug/pprof/heap?gc=1&debug=1", nil)
	require.NoError(b, err)
	for _, found := range heapAndStacks.FindAllSubmatch(text, -1) {
		n, err := strconv.Atoi(string(found[1]))
		require.NoError(b, err)
		kilobytes += float64(n) / 1024
	}
	return kilobytes
}

// bareEvent is as long as an event of a key.
var bareEvent = []byte("id: 1svze2yjp2o1t,dc1=12345-12345\n" +
	`data: {"Name":"a","Index":12345,"Body":[` + strings.Repeat("x", 100) + "]}\n\n")

const bareVariable = "BENCH_BARE_STREAMS"

// init turns a process of this test into the bare server, so that its processor time and memory can be told apart.
func init() {
	if os.Getenv(bareVariable) == "" {
		return
	}
	var mu sync.Mutex
	wake := make(chan struct{})
	next := func() chan struct{} {
		mu.Lock()
		defer mu.Unlock()
		return wake
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		panic(err)
	}
	fmt.Println(l.Addr())
	panic(http.Serve(l, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasPrefix(r.URL.Path, "/debug/") {
			http.DefaultServeMux.ServeHTTP(w, r)
			return
		}
		if r.URL.Path == "/wake" {
			mu.Lock()
			defer mu.Unlock()
			close(wake)
			wake = make(chan struct{})
			return
		}
		for {
			changed := next()
			_, _ = w.Write(bareEvent)
			_ = http.NewResponseController(w).Flush()
			select {
			case <-changed:
			case <-r.Context().Done():
				return
			}
		}
	})))
}

// bareStreams starts the bare server.
func bareStreams(b *testing.B) (pid int, address string) {
	cmd := exec.Command(os.Args[0])
	cmd.Env = append(os.Environ(), bareVariable+"=1")
	out, err := cmd.StdoutPipe()
	require.NoError(b, err)
	require.NoError(b, cmd.Start())
	b.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	})
	address, err = bufio.NewReader(out).ReadString('\n')
	require.NoError(b, err)
	go io.Copy(io.Discard, out)
	return cmd.Process.Pid, strings.TrimSpace(address)
}
