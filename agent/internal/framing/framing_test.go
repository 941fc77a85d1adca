package framing

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const (
	chunks = "Transfer-Encoding: chunked\r\n"
	both   = "PUT / HTTP/1.1\r\ncontent-length: 3\r\n" + chunks + "\r\n"
	old    = "PUT / HTTP/1.0\r\n" + chunks + "\r\n"
)

// sound are requests whose bodies look like faulty ones.
var sound = []string{
	"GET /" + strings.Repeat("a", 100) + " HTTP/1.0\nX: Transfer-Encoding: chunked\n\n",
	fmt.Sprintf("POST / HTTP/1.0\r\nContent-Length: %d\r\n\r\n%s\r\n", len(old), old),
	fmt.Sprintf("PUT /1.0 HTTP/1.1\r\n%s\r\n%X;%s\r\n%s\r\n1\r\n\n\r\n0\r\nContent-Length: 1\r\n\r\n", chunks, len(both),
		strings.Repeat("x", 100), both),
}

// The verdict does not depend on the requests before, nor on how the bytes arrive.
func TestFaultyFramingIsFound(t *testing.T) {
	t.Parallel()
	for last, want := range map[string][2]bool{
		"":                                {false, false},
		"PRI * HTTP/2.0\r\n\r\n" + both:   {false, false},
		both:                              {true, false},
		old:                               {true, true},
		strings.ReplaceAll(old, "\r", ""): {true, true},
		strings.Replace(old, "/", "/"+strings.Repeat("a", 100), 1):             {true, true},
		"PUT / HTTP/1.1\r\nContent-Length:\r\n 5\r\n\r\n":                      {true, false},
		"PUT / HTTP/1.1\r\nContent-Length: " + strings.Repeat("0", 50) + "1\n": {true, false},
	} {
		for _, size := range []int{1, 2, 7, 4096} {
			var w Watch
			for piece := range slices.Chunk([]byte(strings.Join(sound, "")+last), size) {
				w.Scan(piece)
			}
			require.Equal(t, want, [2]bool{w.faulty.Load(), w.unread.Load()}, "%q in pieces of %d", last, size)
		}
	}
}
