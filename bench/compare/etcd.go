package main

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"runtime"
	"slices"
	"sync"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
	"google.golang.org/protobuf/encoding/protowire"
)

// etcdConn makes gRPC calls on bare HTTP/2 frames, because gRPC's client takes twice the CPU time of httpClient, which
// etcd would then lack.
type etcdConn struct {
	conn net.Conn
	err  error // why it has ended

	mu     sync.Mutex
	out    *bufio.Writer
	frames *http2.Framer
	block  bytes.Buffer
	fields *hpack.Encoder
	stream uint32
	calls  map[uint32]*etcdClient

	// HTTP/2's flow control: the bytes that the server accepts on the connection, and at first on each stream.
	credit, streamCredit int
	heard                sync.Cond // signals each frame from the server
}

// etcdClient makes one call at a time.
type etcdClient struct {
	*etcdConn
	message, request, response []byte
	done                       chan error
	beyond                     int // what the stream may send, beyond streamCredit; negative after it has sent
}

const (
	// sharing is how many clients share a connection. etcd is meant to be used so, and is slower otherwise.
	sharing     = 8
	window      = 1 << 30
	maxFrame    = 16 << 10
	firstCredit = 1<<16 - 1
)

// etcdClients returns a source of clients, of which perConn share a connection.
func etcdClients(ctx context.Context, address string, perConn int) func() *etcdClient {
	var c *etcdConn
	made := 0
	return func() *etcdClient {
		if made%perConn == 0 {
			c = dialEtcd(ctx, address)
		}
		made++
		return &etcdClient{etcdConn: c, done: make(chan error, 1)}
	}
}

func dialEtcd(ctx context.Context, address string) *etcdConn {
	c := &etcdConn{calls: map[uint32]*etcdClient{}, stream: 1, credit: firstCredit, streamCredit: firstCredit}
	c.heard.L = &c.mu
	if c.conn, c.err = dial(ctx, "tcp", nil, address); c.err != nil {
		return c
	}
	c.out, c.fields = bufio.NewWriterSize(c.conn, 2*largeValue), hpack.NewEncoder(&c.block)
	c.frames = http2.NewFramer(c.out, bufio.NewReader(c.conn))
	c.frames.ReadMetaHeaders = hpack.NewDecoder(4096, nil)
	c.frames.SetReuseFrames()
	c.out.WriteString(http2.ClientPreface)
	c.frames.WriteSettings()
	c.frames.WriteWindowUpdate(0, window)
	go c.read()
	return c
}

func (c *etcdConn) read() {
	for received, ended := 0, false; !ended; {
		frame, err := c.frames.ReadFrame()
		c.mu.Lock()
		if err == nil {
			c.take(frame)
			if received += int(frame.Header().Length); received > window/2 {
				received, err = 0, c.frames.WriteWindowUpdate(0, uint32(received))
			}
		}
		if c.err, ended = err, err != nil; ended {
			for stream := range c.calls {
				c.finish(stream, err)
			}
		}
		c.heard.Broadcast()
		c.mu.Unlock()
	}
}

// take handles a frame. Acknowledgements leave with the next call.
func (c *etcdConn) take(frame http2.Frame) {
	switch f := frame.(type) {
	case *http2.SettingsFrame:
		if !f.IsAck() {
			c.frames.WriteSettingsAck()
		}
		if credit, given := f.Value(http2.SettingInitialWindowSize); given {
			c.streamCredit = int(credit)
		}
	case *http2.WindowUpdateFrame:
		if f.StreamID == 0 {
			c.credit += int(f.Increment)
		} else if call := c.calls[f.StreamID]; call != nil {
			call.beyond += int(f.Increment)
		}
	case *http2.PingFrame:
		c.frames.WritePing(true, f.Data)
	case *http2.DataFrame:
		if call := c.calls[f.StreamID]; call != nil {
			call.response = append(call.response, f.Data()...)
		}
	case *http2.RSTStreamFrame:
		c.finish(f.StreamID, fmt.Errorf("etcd reset the call: %v", f.ErrCode))
	case *http2.MetaHeadersFrame:
		if slices.ContainsFunc(f.Fields, func(h hpack.HeaderField) bool { return h.Name == "grpc-status" && h.Value == "0" }) {
			c.finish(f.StreamID, nil)
		} else if f.StreamEnded() {
			c.finish(f.StreamID, fmt.Errorf("etcd refused the call: %v", f.RegularFields()))
		}
	}
}

func (c *etcdConn) finish(stream uint32, err error) {
	if call := c.calls[stream]; call != nil {
		delete(c.calls, stream)
		call.done <- err
	}
}

// call sends a message to a method of the service KV. The response must contain want.
func (e *etcdClient) call(path string, message, want []byte) error {
	e.request = append(binary.BigEndian.AppendUint32(append(e.request[:0], 0), uint32(len(message))), message...)
	e.response = e.response[:0]
	if err := e.send(path); err != nil {
		return err
	}
	err := <-e.done
	if len(e.response) == 0 || !bytes.Contains(e.response, want) {
		return cmp.Or(err, errors.New(path+": wrong response"))
	}
	return err
}

func (e *etcdClient) send(path string) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.err != nil {
		return e.err
	}
	stream := e.stream
	e.stream, e.calls[stream] = stream+2, e
	e.block.Reset()
	for _, f := range [...][2]string{{":method", "POST"}, {":scheme", "http"}, {":path", path}, {":authority", "etcd"},
		{"content-type", "application/grpc"}, {"te", "trailers"}} {
		e.fields.WriteField(hpack.HeaderField{Name: f[0], Value: f[1]})
	}
	e.conn.SetDeadline(time.Now().Add(patience))
	e.frames.WriteHeaders(http2.HeadersFrameParam{StreamID: stream, BlockFragment: e.block.Bytes(), EndHeaders: true})
	e.writeRequest(stream)
	// Let the other clients of the connection add their calls to the same write, as gRPC's client does.
	e.mu.Unlock()
	runtime.Gosched()
	e.mu.Lock()
	if e.out.Flush() != nil {
		e.conn.Close() // read ends the calls
	}
	return nil
}

// writeRequest sends as much as the server allows, and waits for more credit, until the call has ended.
func (e *etcdClient) writeRequest(stream uint32) {
	e.beyond = 0
	for rest := e.request; len(rest) > 0 && e.calls[stream] != nil; {
		n := min(len(rest), maxFrame, e.credit, e.streamCredit+e.beyond)
		if n <= 0 {
			e.out.Flush() // If it fails, so does read, which ends the call.
			e.heard.Wait()
			continue
		}
		e.frames.WriteData(stream, n == len(rest), rest[:n])
		rest, e.credit, e.beyond = rest[n:], e.credit-n, e.beyond-n
	}
}

// field appends a field of bytes. The numbers are those of etcd's rpc.proto.
func field(message []byte, number protowire.Number, content []byte) []byte {
	return protowire.AppendBytes(protowire.AppendTag(message, number, protowire.BytesType), content)
}

func putRequest(message []byte, key string, value []byte) []byte {
	return field(field(message, 1, []byte(key)), 2, value)
}

func (e *etcdClient) put(key string, value []byte) error {
	e.message = putRequest(e.message[:0], key, value)
	return e.call("/etcdserverpb.KV/Put", e.message, nil)
}

// get is linearizable in any case, as is Concord's default.
func (e *etcdClient) get(key string, _ bool) error {
	return e.call("/etcdserverpb.KV/Range", field(nil, 1, []byte(key)), value)
}

func (e *etcdClient) putAll(keys []string) error {
	var txn []byte
	for _, key := range keys {
		txn = field(txn, 2, field(nil, 2, putRequest(nil, key, value))) // success, request_put
	}
	return e.call("/etcdserverpb.KV/Txn", txn, nil)
}
