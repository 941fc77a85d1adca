package codec

import (
	"bytes"
	"math"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	library "github.com/vmihailenco/msgpack/v5"

	"concord/internal/msgpack"
	"concord/internal/test/cost"
)

type Inner struct{ Deep string }

type hidden struct{ Promoted uint64 }

// port travels as text.
type port int

func init() {
	Convert(func(p port) string { return strconv.Itoa(int(p)) }, func(text string) (port, error) {
		n, err := strconv.Atoi(text)
		return port(n), err
	})
}

type sample struct {
	hidden
	*Inner
	Text        string
	Bytes       []byte
	None, Empty []string
	Small       int8
	Wait        time.Duration
	At, Never   time.Time
	Vec         [2]float64
	Meta        map[string]string
	Any         map[string]any
	Ports       []port
	More        []sample
	Secret      string `json:"-"`
	Sent        bool   `json:"-" rpc:"sent"`
}

func example() sample {
	return sample{hidden: hidden{math.MaxUint64}, Inner: &Inner{"deep"}, Text: strings.Repeat("x", 40),
		Bytes: []byte{0, 255}, Empty: []string{}, Small: -100, Wait: time.Minute, Vec: [2]float64{0.5, -1},
		At: time.Date(2026, 1, 2, 3, 4, 5, 6, time.UTC), Meta: map[string]string{}, Ports: []port{80}, Sent: true,
		Any: map[string]any{"whole": int64(5000), "fraction": 5000.0, "huge": uint64(math.MaxUint64), "nil": nil,
			"list": []any{"a", true, map[string]any{}}}}
}

func TestValuesComeBackAsTheyWere(t *testing.T) {
	t.Parallel()
	sent := example()
	sent.Secret = "never sent"
	p, err := Marshal(sent)
	require.NoError(t, err)
	require.NotContains(t, string(p), sent.Secret)
	var got sample
	require.NoError(t, Decode(p, &got))
	require.Equal(t, example(), got)
}

func TestAnotherImplementationAgrees(t *testing.T) {
	t.Parallel()
	p, err := Marshal(Record{Field{"One", Packed{"kind", 7}}, &Inner{"deep"}, struct{ Ports []port }{[]port{80}}})
	require.NoError(t, err)
	var got map[string]any
	require.NoError(t, library.Unmarshal(p, &got))
	require.Equal(t, map[string]any{"One": "\xa4kind\x07", "Deep": "deep", "Ports": []any{"80"}}, got)

	p, err = library.Marshal(map[string]any{"Text": []byte("bin"), "Bytes": strings.Repeat("s", 40),
		"Promoted": int16(300), "Vec": []any{float32(0.5), 2}, "Unknown": map[string]any{"a": []int{1}}})
	require.NoError(t, err)
	var read sample
	require.NoError(t, Decode(p, &read))
	require.Equal(t, sample{Text: "bin", Bytes: bytes.Repeat([]byte("s"), 40), hidden: hidden{300},
		Vec: [2]float64{0.5, 2}}, read)
}

// pieces remembers the largest write.
type pieces struct {
	bytes.Buffer
	largest int
}

func (w *pieces) Write(p []byte) (int, error) {
	w.largest = max(w.largest, len(p))
	return w.Buffer.Write(p)
}

func TestLongListsAreSentInPieces(t *testing.T) {
	t.Parallel()
	list := make([]Inner, 100_000)
	var out pieces
	require.NoError(t, Encode(&out, list))
	whole, err := Marshal(list)
	require.NoError(t, err)
	require.Equal(t, whole, out.Bytes())
	require.Less(t, out.largest, piece+100)
}

func TestWrongValuesAreRefused(t *testing.T) {
	t.Parallel()
	field := func(name string, value ...byte) []byte {
		return append(msgpack.AppendString([]byte{msgpack.CodeMap | 1}, name), value...)
	}
	const many = 50_000
	for want, p := range map[string][]byte{
		"Text: not a string":            field("Text", 1),
		"Small: number out of range":    field("Small", 0xcc, 200),
		"Promoted: number out of range": field("Promoted", 0xff),
		"Vec: not a list of 2":          field("Vec", 0x91, 1),
		"Ports: strconv.Atoi":           field("Ports", 0x91, 0xa1, 'x'),
		"More: too many elements": field("More",
			append(msgpack.AppendArray(nil, many), bytes.Repeat([]byte{msgpack.CodeMap}, many)...)...),
		"Any: nested too deeply": field("Any", append([]byte{0x81, 0xa0}, bytes.Repeat([]byte{0x91}, many)...)...),
	} {
		require.ErrorContains(t, Decode(p, new(sample)), want)
	}
}

func FuzzDecode(f *testing.F) {
	p, err := Marshal(example())
	require.NoError(f, err)
	f.Add(p)
	f.Add([]byte{0xdd, 0xff, 0xff, 0xff, 0xff})
	f.Add(bytes.Repeat([]byte{0x81, 0xa4, 'M', 'o', 'r', 'e', 0x9f}, 100))
	f.Fuzz(func(t *testing.T, p []byte) {
		var before, after runtime.MemStats
		cost.Below(t, func() {
			runtime.ReadMemStats(&before)
			_ = Decode(p, new(sample))
			runtime.ReadMemStats(&after)
		})
		require.Less(t, int(after.TotalAlloc-before.TotalAlloc), 1<<20+4*roomByByte*len(p))

		// A frame ends where a reader does, however the bytes arrive.
		frame, complete, err := Frame{Left: 1}, false, error(nil)
		for n := 0; n <= len(p) && !complete && err == nil; n++ {
			complete, err = frame.Scan(p[:n])
		}
		r := msgpack.Reader{P: p}
		if r.Skip(1); err == nil {
			require.Equal(t, r.Err == nil, complete)
		}
		if complete {
			require.EqualValues(t, len(p)-len(r.P), frame.End)
		}
	})
}

func TestEmptyPointersOfConsulAreNil(t *testing.T) {
	t.Parallel()
	p, err := Marshal(struct {
		Unset, Set string `consul:"pointer"`
		Plain      string
	}{Set: "a"})
	require.NoError(t, err)
	var got map[string]any
	require.NoError(t, library.Unmarshal(p, &got))
	require.Equal(t, map[string]any{"Unset": nil, "Set": "a", "Plain": ""}, got)
}
