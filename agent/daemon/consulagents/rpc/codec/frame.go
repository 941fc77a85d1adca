package codec

import (
	"errors"

	"concord/internal/msgpack"
)

// ErrNoValue says that bytes are no MessagePack that Consul would write.
var ErrNoValue = errors.New("not MessagePack")

// Frame finds the end of some values while their bytes arrive, for no length stands before them. It looks at each byte
// once.
type Frame struct {
	Left uint64 // values that have not begun yet
	End  uint64 // of those that have
}

// Scan goes on with all bytes that have arrived, and tells whether the values are complete. They take at least End+Left
// bytes.
func (f *Frame) Scan(p []byte) (complete bool, err error) {
	for f.Left > 0 && f.End < uint64(len(p)) {
		h := msgpack.HeadOf(p[f.End])
		if h.Size == 0 || h.Extension { // Consul uses no extensions
			return false, ErrNoValue
		}
		if f.End+uint64(h.Size) > uint64(len(p)) {
			break
		}
		bytes, values := h.Body(p[f.End:])
		f.End, f.Left = f.End+uint64(h.Size)+bytes, f.Left-1+values
	}
	return f.Left == 0 && f.End <= uint64(len(p)), nil
}
