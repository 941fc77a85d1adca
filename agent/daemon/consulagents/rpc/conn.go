package rpc

import (
	"encoding/binary"
	"math"
	"net"
	"sync"
	"time"
)

// watched is a connection on which no read and no write waits without end.
type watched struct {
	net.Conn
	read, write time.Duration
}

func (w *watched) Read(p []byte) (int, error) {
	_ = w.Conn.SetReadDeadline(time.Now().Add(w.read))
	return w.Conn.Read(p)
}

func (w *watched) Write(p []byte) (int, error) {
	_ = w.Conn.SetWriteDeadline(time.Now().Add(w.write))
	return w.Conn.Write(p)
}

// framed sends a frame of yamux as one packet. The library writes its header and its data apart, from one goroutine.
type framed struct {
	net.Conn
	header [frameHeader]byte
	held   bool
}

// A header has a version, a type, flags, a stream and a length.
const (
	frameHeader      = 12
	typeAt, lengthAt = 1, 8
	typeData         = 0
)

var frames = sync.Pool{New: func() any { return new([frameHeader + maxFrame]byte) }}

func (f *framed) Write(p []byte) (int, error) {
	switch {
	case f.held:
		f.held = false
		room := frames.Get().(*[frameHeader + maxFrame]byte)
		defer frames.Put(room)
		n, err := f.Conn.Write(append(append(room[:0], f.header[:]...), p...))
		return max(n-frameHeader, 0), err
	case len(p) == frameHeader && p[typeAt] == typeData && binary.BigEndian.Uint32(p[lengthAt:]) > 0:
		f.held = true
		return copy(f.header[:], p), nil
	}
	return f.Conn.Write(p)
}

// payloads finds the data of streams in what a connection of yamux reads. They are counted there, because yamux keeps
// up to 256 KiB for each stream before anybody reads it.
type payloads struct {
	header [frameHeader]byte
	has    int // bytes of the header
	left   int // bytes of the frame's data
}

func (f *payloads) count(p []byte) (data int) {
	for len(p) > 0 {
		n := min(f.left, len(p))
		data, f.left, p = data+n, f.left-n, p[n:]
		n = copy(f.header[f.has:], p)
		if f.has, p = (f.has+n)%frameHeader, p[n:]; n > 0 && f.has == 0 && f.header[typeAt] == typeData {
			f.left = int(min(binary.BigEndian.Uint32(f.header[lengthAt:]), math.MaxInt32))
		}
	}
	return data
}
