package envoy

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"sync"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
)

// frames is one end of a connection with HTTP/2. The scripts send too little to need flow control.
type frames struct {
	mu sync.Mutex // for writing
	*http2.Framer
	streams map[uint32]*stream
}

func newFrames(c net.Conn, in io.Reader) *frames {
	f := &frames{Framer: http2.NewFramer(c, in), streams: map[uint32]*stream{}}
	f.ReadMetaHeaders = hpack.NewDecoder(4096, nil)
	f.WriteSettings()
	return f
}

func dialHTTP2(c net.Conn) *stream {
	io.WriteString(c, http2.ClientPreface)
	f := newFrames(c, c)
	s := f.open(1)
	go f.receive(nil)
	return s
}

func serveHTTP2(c net.Conn, in *bufio.Reader, arrivals chan<- rawPeer) {
	in.Discard(len(http2.ClientPreface))
	newFrames(c, in).receive(arrivals)
}

func (f *frames) open(id uint32) *stream {
	f.streams[id] = &stream{frames: f, id: id, events: make(chan event, 100)}
	return f.streams[id]
}

func (f *frames) write(write func() error) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return write()
}

var errReset = errors.New("reset")

// receive gives each frame to its stream, until the connection ends.
func (f *frames) receive(arrivals chan<- rawPeer) {
	for {
		frame, err := f.ReadFrame()
		if err != nil {
			for _, s := range f.streams {
				s.events <- event{err: errReset}
			}
			return
		}
		s := f.streams[frame.Header().StreamID]
		switch frame := frame.(type) {
		case *http2.SettingsFrame:
			if !frame.IsAck() {
				f.write(f.WriteSettingsAck)
			}
		case *http2.PingFrame:
			f.write(func() error { return f.WritePing(true, frame.Data) })
		case *http2.MetaHeadersFrame:
			if s == nil {
				s = f.open(frame.StreamID)
				arrivals <- s
			}
			s.events <- event{fields: frame.Fields, last: frame.StreamEnded()}
		case *http2.DataFrame:
			s.events <- event{data: bytes.Clone(frame.Data()), last: frame.StreamEnded()}
		case *http2.RSTStreamFrame:
			if s != nil {
				s.events <- event{err: errReset}
			}
		}
	}
}

type event struct {
	fields []hpack.HeaderField
	data   []byte
	last   bool
	err    error
}

// stream is a request and its response.
type stream struct {
	*frames
	id     uint32
	events chan event
	now    event
	last   []string
}

func (s *stream) finish()            {}
func (s *stream) trailers() []string { return s.last }

func (s *stream) act(verb, text string) error {
	text, last := strings.CutSuffix(text, "END")
	return s.write(func() error {
		switch verb {
		case "sends":
			return s.WriteData(s.id, last, []byte(text))
		case "resets":
			return s.WriteRSTStream(s.id, http2.ErrCodeInternal)
		case "opens", "headers":
			var block bytes.Buffer
			encoder := hpack.NewEncoder(&block)
			for _, field := range strings.Split(strings.TrimSuffix(text, " | "), " | ") {
				name, value, _ := strings.Cut(field, ": ")
				if method, path, ok := strings.Cut(field, " "); ok && value == "" { // a request line
					for _, f := range [][2]string{{":method", method}, {":path", path}, {":scheme", "http"}} {
						encoder.WriteField(hpack.HeaderField{Name: f[0], Value: f[1], Sensitive: true})
					}
					name, value = ":authority", "api"
				}
				encoder.WriteField(hpack.HeaderField{Name: name, Value: value, Sensitive: true}) // so no table is needed
			}
			return s.WriteHeaders(http2.HeadersFrameParam{StreamID: s.id, BlockFragment: block.Bytes(), EndStream: last,
				EndHeaders: true})
		}
		return fmt.Errorf("HTTP/2 has no verb %q", verb)
	})
}

// next waits for a frame, and returns its pseudo-headers and its other headers.
func (s *stream) next() (pseudo map[string]string, headers []string) {
	select {
	case s.now = <-s.events:
	case <-time.After(patience):
		s.now = event{err: os.ErrDeadlineExceeded}
	}
	pseudo = map[string]string{}
	for _, f := range s.now.fields {
		if f.IsPseudo() {
			pseudo[f.Name] = f.Value
		} else {
			headers = append(headers, f.Name+": "+f.Value)
		}
	}
	return pseudo, headers
}

func (s *stream) head() (first string, headers []string, err error) {
	pseudo, headers := s.next()
	if first = pseudo[":status"]; first == "" {
		first = pseudo[":method"] + " " + pseudo[":authority"] + pseudo[":path"]
	}
	if s.now.last {
		first += " END"
	}
	return first, headers, s.now.err
}

func (s *stream) Read(p []byte) (int, error) {
	for len(s.now.data) == 0 {
		switch {
		case s.now.err != nil:
			return 0, s.now.err
		case s.now.last:
			return 0, io.EOF
		}
		_, s.last = s.next()
	}
	n := copy(p, s.now.data)
	s.now.data = s.now.data[n:]
	return n, nil
}
