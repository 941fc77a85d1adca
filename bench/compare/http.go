package main

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"math"
	"net"
	"net/http/httputil"
	"strconv"
	"time"
)

// dial opens a connection that ends with ctx. If from is nil, the kernel chooses the source address.
func dial(ctx context.Context, network string, from net.Addr, address string) (net.Conn, error) {
	c, err := (&net.Dialer{Timeout: patience, LocalAddr: from}).DialContext(ctx, network, address)
	if err == nil {
		context.AfterFunc(ctx, func() { c.Close() })
	}
	return c, err
}

// httpClient is one keep-alive connection. The client of net/http would take as much CPU time as the server.
type httpClient struct {
	ctx      context.Context
	address  string
	patience time.Duration
	keep     int64 // how much of a body is kept
	buffer   int   // how much is read at once
	from     net.Addr
	tls      *tls.Config // nil: plain HTTP
	token    string

	conn    net.Conn
	in      *bufio.Reader
	request []byte

	// Of the last response:
	body     bytes.Buffer
	size     int64
	index    uint64
	streamed bool // the agent got it by a subscription
}

func newHTTP(ctx context.Context, address string) *httpClient {
	return &httpClient{ctx: ctx, address: address, patience: patience, keep: math.MaxInt64, buffer: pageSize}
}

// do makes a request that must have the status 200, and want in its body.
func (h *httpClient) do(method, path string, body, want []byte) error {
	if err := h.send(method, path, body); err != nil {
		return err
	}
	return h.receive(want)
}

func (h *httpClient) send(method, path string, body []byte) (err error) {
	if h.conn == nil {
		if h.conn, err = dial(h.ctx, "tcp", h.from, h.address); err != nil {
			return err
		}
		if h.tls != nil {
			h.conn = tls.Client(h.conn, h.tls)
		}
		h.in = bufio.NewReaderSize(h.conn, h.buffer)
	}
	r := h.request[:0]
	for _, part := range [...]string{method, " ", path, " HTTP/1.1\r\nHost: ", h.address} {
		r = append(r, part...)
	}
	if h.token != "" {
		r = append(append(r, "\r\nX-Consul-Token: "...), h.token...)
	}
	if body != nil {
		r = strconv.AppendInt(append(r, "\r\nContent-Length: "...), int64(len(body)), 10)
	}
	h.request = append(r, "\r\n\r\n"...)
	h.conn.SetDeadline(time.Now().Add(h.patience))
	if len(body) < largeValue {
		h.request = append(h.request, body...)
		_, err = h.conn.Write(h.request)
	} else { // Thousands of clients cannot afford a copy each.
		_, err = (&net.Buffers{h.request, body}).WriteTo(h.conn)
	}
	if err != nil {
		h.close()
	}
	return err
}

func (h *httpClient) close() {
	h.conn.Close()
	h.conn = nil
}

func (h *httpClient) receive(want []byte) error {
	head, err := h.readHead()
	if err == nil {
		err = h.readBody(head)
	}
	if err != nil || head.closes {
		h.close()
	}
	if err == nil && (head.status != 200 || !bytes.Contains(h.body.Bytes(), want)) {
		return h.wrong(head)
	}
	return err
}

// wrongResponse is the error of a response that came whole, but is not what was asked for.
type wrongResponse struct {
	error
	head
}

func (h *httpClient) wrong(r head) error {
	request, _, _ := bytes.Cut(h.request, []byte(" HTTP/"))
	return wrongResponse{fmt.Errorf("%s: wrong response: status %d, %.100q", request, r.status, h.body.Bytes()), r}
}

type head struct {
	status, length  int
	retryAfter      int // seconds
	chunked, closes bool
}

func (h *httpClient) readHead() (r head, err error) {
	line, err := h.in.ReadSlice('\n')
	if err != nil {
		return r, err
	}
	if len(line) < len("HTTP/1.1 200") {
		return r, fmt.Errorf("%q is no status line", line)
	}
	r.status, err = strconv.Atoi(string(line[9:12]))
	for h.index, h.streamed = 0, false; err == nil; {
		if line, err = h.in.ReadSlice('\n'); err != nil || len(line) <= len("\r\n") {
			break
		}
		name, value, _ := bytes.Cut(line[:len(line)-2], []byte(": "))
		switch string(name) { // as net/http spells them
		case "Content-Length":
			r.length, err = strconv.Atoi(string(value))
		case "Transfer-Encoding":
			r.chunked = true
		case "Connection":
			r.closes = string(value) == "close"
		case "Retry-After":
			r.retryAfter, err = strconv.Atoi(string(value))
		case "X-Consul-Query-Backend":
			h.streamed = string(value) == "streaming"
		case "X-Consul-Index":
			h.index, err = strconv.ParseUint(string(value), 10, 64)
		}
	}
	return r, err
}

func (h *httpClient) readBody(r head) (err error) {
	body := io.LimitReader(h.in, int64(r.length))
	if r.chunked {
		body = httputil.NewChunkedReader(h.in)
	}
	h.body.Reset()
	if h.size, err = h.body.ReadFrom(io.LimitReader(body, h.keep)); h.size == h.keep {
		var rest int64
		rest, err = io.Copy(io.Discard, body)
		h.size += rest
	}
	switch {
	case err == nil && r.chunked:
		_, err = h.in.Discard(len("\r\n"))
	case err == nil && h.size < int64(r.length):
		err = io.ErrUnexpectedEOF
	}
	return err
}
