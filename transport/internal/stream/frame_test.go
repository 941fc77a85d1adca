package stream

import (
	"encoding/binary"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/internal/test/cost"
	"concord/transport"
)

// readCost reads the frames in data. It returns the allocated bytes, and the most that counted as held.
func readCost(data []byte) (allocated, held int) {
	near, far := net.Pipe()
	go func() {
		far.Write(data)
		far.Close()
	}()
	now := 0
	c := &patient{Conn: near, idle: time.Minute, frame: time.Minute, hold: func(n int) { now += n; held = max(held, now) }}
	allocated = cost.Allocated(func() { readFrames(c, 4096, transport.MaxStream, nil, func([]byte) {}) })
	return allocated, held
}

func TestMemoryOfLargeFrames(t *testing.T) {
	const size, count = 1 << 20, 10
	var data []byte
	for range count {
		data = append(binary.BigEndian.AppendUint32(data, size), make([]byte, size)...)
	}
	allocated, _ := readCost(data)
	require.Less(t, allocated, (count+1)*size, "all but the first are allocated once")

	claim := binary.BigEndian.AppendUint32(nil, transport.MaxStream)
	allocated, _ = readCost(claim)
	require.Less(t, allocated, 2*leastRoom, "a length alone gets little")
	_, held := readCost(append(data, claim...))
	require.Equal(t, growth*size, held, "it gets more after real frames, which counts against MaxHeld")
}
