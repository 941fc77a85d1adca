package daemon

import (
	"bufio"
	"bytes"
	"fmt"
	"math"
	"net"
	"runtime"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// allocations are those of the whole process, for one request.
type allocations struct{ objects, bytes uint64 }

// TestAllocationsOfRequests measures what a server allocates for a PUT, a GET, a health query and a registration, from
// socket to response, and prints that with -v. It fails a fifth above the figures in its table, except under the race
// detector or coverage.
//
// A server with a data directory and the history takes one request at a time, so a write also pays for a whole batch.
// The test counts the allocations of the process, so it does not run in parallel.
func TestAllocationsOfRequests(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1)) // each processor would fill its own part of a sync.Pool
	address := fmt.Sprint("127.0.0.1:", port(t))
	server := start(t, "server", func(c *Config) {
		c.Node.Server, c.Node.Bootstrap, c.Node.HistoryByDefault = true, true, true
		c.DataDir, c.HTTPAddrs = t.TempDir(), []string{address}
	})
	require.Eventually(t, func() bool { leader, _ := leaderOf(t, server); return leader != "" }, time.Minute, 10*time.Millisecond)
	c := dialBare(t, address)
	put := func(i int) []byte { return bareRequest("PUT", fmt.Sprint("/v1/kv/k", i), strings.Repeat("v", 256)) }
	get := func(int) []byte { return bareRequest("GET", "/v1/kv/k0", "") }
	health := func(int) []byte { return bareRequest("GET", "/v1/health/service/web?passing", "") }
	for i := range 10 {
		c.do(bareRegistration("web", i))
	}
	require.Equal(t, 10, bytes.Count(c.do(health(0)), []byte(`"Checks"`)))
	for _, work := range []struct {
		name    string
		request func(i int) []byte
		usual   allocations
	}{
		{"PUT of a new key", put, allocations{87, 8300}},
		{"GET", get, allocations{26, 4100}},
		{"health of 10 instances", health, allocations{40, 5900}},
		{"registration", func(i int) []byte { return bareRegistration("db", i) }, allocations{191, 12500}},
	} {
		got := c.measure(work.request)
		t.Logf("%s: %+v", work.name, got)
		if isInstrumented() {
			t.Log("the bounds do not apply under the race detector or coverage")
		} else if got.objects > work.usual.objects*6/5 || got.bytes > work.usual.bytes*6/5 {
			t.Errorf("%s allocates %+v, more than a fifth above %+v", work.name, got, work.usual)
		}
	}
	require.Contains(t, string(c.do(get(0))), "ModifyTime", "the history was on")
}

// isInstrumented tells whether the test allocates more than the product. The race detector drops items of a sync.Pool at
// random, and the counters of coverage can prevent inlining.
func isInstrumented() bool {
	info, ok := debug.ReadBuildInfo()
	return testing.CoverMode() != "" || ok && slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"})
}

func bareRequest(method, path, body string) []byte {
	return fmt.Appendf(nil, "%s %s HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Length: %d\r\n\r\n%s", method, path, len(body), body)
}

// bareRegistration adds a node with an instance and its check.
func bareRegistration(service string, i int) []byte {
	return bareRequest("PUT", "/v1/catalog/register", fmt.Sprintf(`{"Node":"%[1]s-%[2]d","Address":"127.0.0.1",
		"Service":{"Service":%[1]q,"Port":80},"Check":{"Name":"alive","ServiceID":%[1]q,"Status":"passing"}}`, service, i))
}

// bareClient is an HTTP client that allocates nothing.
type bareClient struct {
	t    *testing.T
	conn net.Conn
	in   *bufio.Reader
}

func dialBare(t *testing.T, address string) *bareClient {
	conn, err := net.Dial("tcp", address)
	require.NoError(t, err)
	t.Cleanup(func() { conn.Close() })
	return &bareClient{t: t, conn: conn, in: bufio.NewReaderSize(conn, 64<<10)}
}

// measure returns the least of many short rounds. That leaves out the agent's timers, however slow the machine is.
func (c *bareClient) measure(request func(i int) []byte) allocations {
	const rounds, each = 30, 5
	least := allocations{math.MaxUint64, math.MaxUint64}
	for round := range rounds {
		var requests [each][]byte
		for i := range requests {
			requests[i] = request(round*each + i)
		}
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		for _, r := range requests {
			c.do(r)
		}
		runtime.ReadMemStats(&after)
		least.objects = min(least.objects, (after.Mallocs-before.Mallocs)/each)
		least.bytes = min(least.bytes, (after.TotalAlloc-before.TotalAlloc)/each)
	}
	return least
}

// do requires a success. The body is valid until the next request.
func (c *bareClient) do(request []byte) (body []byte) {
	_, err := c.conn.Write(request)
	c.check(err)
	if status := c.line(); string(status) != "HTTP/1.1 200 OK" {
		c.t.Fatalf("%s for %s", status, request)
	}
	length := -1
	for line := c.line(); len(line) > 0; line = c.line() {
		if number, ok := bytes.CutPrefix(line, []byte("Content-Length: ")); ok {
			length, err = strconv.Atoi(string(number))
			c.check(err)
		}
	}
	body, err = c.in.Peek(length)
	c.check(err)
	_, _ = c.in.Discard(length) // they are in the buffer
	return body
}

func (c *bareClient) line() []byte {
	line, err := c.in.ReadSlice('\n')
	c.check(err)
	return bytes.TrimSpace(line)
}

func (c *bareClient) check(err error) {
	if err != nil {
		c.t.Fatal(err)
	}
}
