package envoy

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http/httputil"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// patience only ends a script that has failed.
const patience = 20 * time.Second

// ownHeaders are those that a proxy adds. They count only where a script names them.
var ownHeaders = []string{"date", "server", "x-request-id", "x-forwarded-proto", "x-forwarded-client-cert",
	"x-envoy-expected-rq-timeout-ms", "x-envoy-upstream-service-time", "x-envoy-original-path"}

// observe returns what a peer receives, in the form that a step has.
func observe(p rawPeer, s *step) string {
	switch s.verb {
	case "head":
		first, headers, err := p.head()
		if err != nil {
			return err.Error()
		}
		want, partial := strings.CutSuffix(s.text, " | ...")
		headers = slices.DeleteFunc(headers, func(h string) bool {
			name, _, _ := strings.Cut(h, ":")
			return (partial || slices.Contains(ownHeaders, name)) && !strings.Contains(want, "| "+name+":")
		})
		return strings.Join(slices.Concat([]string{first}, byName(headers)), " | ") + s.text[len(want):]
	case "reads":
		body := make([]byte, len(s.text))
		if n, err := io.ReadFull(p, body); err != nil {
			return fmt.Sprint(string(body[:n]), ", then ", err)
		}
		return string(body)
	}
	rest, err := io.ReadAll(p)
	switch {
	case s.verb == "cut" && err != nil && !errors.Is(err, os.ErrDeadlineExceeded):
		return ""
	case s.verb == "end" && err == nil && len(rest) == 0:
		return strings.Join(byName(p.trailers()), " | ")
	}
	return fmt.Sprintf("%s, then the end with the error %v", rest, err)
}

// byName sorts headers. The lines of one name keep their order.
func byName(headers []string) []string {
	slices.SortStableFunc(headers, func(a, b string) int {
		return strings.Compare(a[:strings.Index(a, ": ")], b[:strings.Index(b, ": ")])
	})
	return headers
}

// rawService hands each request to the script that runs.
type rawService struct {
	net.Listener
	arrivals chan rawPeer
}

func newRawService(t *testing.T) *rawService {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { l.Close() })
	s := &rawService{l, make(chan rawPeer, 100)}
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			go s.serve(c)
		}
	}()
	return s
}

// serve keeps a connection open while the proxy may reuse it, so that no request meets one that is being closed.
func (s *rawService) serve(c net.Conn) {
	defer c.Close()
	p := newHTTP1(c)
	for {
		c.SetDeadline(time.Time{})
		first, err := p.in.Peek(4)
		if err != nil {
			return
		}
		if string(first) == "PRI " {
			serveHTTP2(c, p.in, s.arrivals)
			return
		}
		c.SetDeadline(time.Now().Add(patience))
		s.arrivals <- p
		if <-p.finished; p.body != nil {
			if _, err := io.Copy(io.Discard, p); err != nil {
				return
			}
		}
	}
}

// http1 is one end of a connection with HTTP/1.
type http1 struct {
	conn     net.Conn
	in       *bufio.Reader
	body     io.Reader
	chunked  bool
	left     int64 // of a body with a length
	last     []string
	finished chan struct{}
}

func newHTTP1(c net.Conn) *http1 {
	return &http1{conn: c, in: bufio.NewReader(c), finished: make(chan struct{}, 1)}
}

func (p *http1) finish()            { p.finished <- struct{}{} }
func (p *http1) trailers() []string { return p.last }

func (p *http1) act(verb, text string) (err error) {
	switch verb {
	case "sends":
		_, err = io.WriteString(p.conn, text)
	case "floods":
		go io.Copy(p.conn, strings.NewReader(strings.Repeat("x", 4<<20))) // until the proxy closes
	case "resets":
		p.conn.(*net.TCPConn).SetLinger(0)
		err = p.conn.Close()
	case "closes":
		err = p.conn.Close()
	case "upgrades":
		p.body, p.chunked, p.left = p.in, false, 0
	case "bodiless":
		p.body, p.chunked, p.left = strings.NewReader(""), false, 0
	default:
		err = fmt.Errorf("HTTP/1 has no verb %q", verb)
	}
	return err
}

// fields reads lines up to an empty one.
func (p *http1) fields() (all []string, err error) {
	for {
		line, err := p.in.ReadString('\n')
		if err != nil || line == "\r\n" {
			return all, err
		}
		name, value, _ := strings.Cut(line, ":")
		all = append(all, strings.ToLower(name)+": "+strings.TrimSpace(value))
	}
}

func (p *http1) head() (first string, headers []string, err error) {
	if first, err = p.in.ReadString('\n'); err != nil {
		return "", nil, err
	}
	p.act("bodiless", "")
	first, p.last = strings.TrimSuffix(first, " HTTP/1.1\r\n"), nil
	if strings.HasPrefix(first, "HTTP/") {
		first, p.body = strings.Fields(first)[1], p.in // it ends with the connection, unless a header says otherwise
	}
	headers, err = p.fields()
	for _, h := range headers {
		if length, ok := strings.CutPrefix(h, "content-length: "); ok {
			p.left, _ = strconv.ParseInt(length, 10, 64)
			p.body = io.LimitReader(p.in, p.left)
		} else if h == "transfer-encoding: chunked" {
			p.body, p.chunked = httputil.NewChunkedReader(p.in), true
		}
	}
	return first, headers, err
}

func (p *http1) Read(b []byte) (int, error) {
	n, err := p.body.Read(b)
	p.left -= int64(n)
	switch {
	case err != io.EOF:
	case p.left > 0:
		err = io.ErrUnexpectedEOF
	case p.chunked:
		p.chunked = false
		if p.last, err = p.fields(); err != nil {
			return n, io.ErrUnexpectedEOF
		}
		err = io.EOF
	}
	return n, err
}
