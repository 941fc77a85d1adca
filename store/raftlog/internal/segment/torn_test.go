package segment

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"concord/store/files"
	"concord/store/files/pebblefs"
)

// requireTidy checks that the folder has only the log's files, and that only zeros follow their ends.
func requireTidy(t *testing.T, fs vfs.FS, l *Log) {
	t.Helper()
	want := []string{FormatFile}
	for _, f := range l.files {
		want = append(want, segmentName(f.number))
		require.Empty(t, bytes.Trim(contents(t, fs, l.path(segmentName(f.number)))[f.end:], "\x00"))
	}
	found, err := fs.List(l.dir)
	require.NoError(t, err)
	require.ElementsMatch(t, want, found)
}

// openAny opens a log whose groups may have any bytes, and counts those that are no heads.
func openAny(disk files.FS) (l *Log, groups int, err error) {
	l, err = Open(disk, "dir/log", Sizes{Segment: 8 * sector}, func(p []byte) []byte { return p }, func(g Group) error {
		if !g.Head {
			groups++
		}
		return nil
	})
	return l, groups, err
}

// holding returns a disk with a log of these segments, which are numbered from first on.
func holding(t *testing.T, first uint64, segments ...[]byte) vfs.FS {
	mem := vfs.NewMem()
	require.NoError(t, mem.MkdirAll("dir/log", 0o755))
	replace(t, mem, "dir/log/"+FormatFile, []byte(format))
	for i, data := range segments {
		replace(t, mem, "dir/log/"+segmentName(first+uint64(i)), data)
	}
	return mem
}

// laid returns a segment with a head and groups of these sizes, headers included.
func laid(segment uint64, sizes ...int) (data []byte) {
	for _, size := range append([]int{HeaderBytes + 8}, sizes...) {
		p := bytes.Repeat([]byte{'x'}, size)
		seal(p, segment, int64(len(data)))
		data = append(data, p...)
	}
	return data
}

// forged is a value that passes for a whole group at an offset.
func forged(segment uint64, at int) []byte {
	p := append(make([]byte, HeaderBytes), "forged"...)
	seal(p, segment, int64(at))
	return p
}

// tearing calls torn with each content that a power failure could leave in the log's only segment: any of the sectors
// that were written since the last sync may have reached the disk.
type tearing struct {
	files.File
	t      *testing.T
	synced []byte
	torn   func([]byte)
}

func (f *tearing) SyncData() error { return f.Sync() }

func (f *tearing) Sync() error {
	now := make([]byte, len(f.synced))
	_, err := f.ReadAt(now, 0)
	require.NoError(f.t, err)
	states := [][]byte{f.synced}
	for at := 0; at < len(now); at += sector {
		if written := now[at : at+sector]; !bytes.Equal(written, f.synced[at:at+sector]) {
			for _, state := range states {
				states = append(states, slices.Concat(state[:at], written, state[at+sector:]))
			}
		}
	}
	for _, state := range states {
		f.torn(state)
	}
	f.synced = now
	return f.File.Sync()
}

// tearingFS opens files that tear.
type tearingFS struct {
	files.FS
	file tearing
}

func (d tearingFS) OpenReadWrite(name string) (f files.File, err error) {
	d.file.File, err = d.FS.OpenReadWrite(name)
	return &d.file, err
}

// TestTornValueThatLooksLikeAGroup tears a write in every way, and then also the start that clears it away.
func TestTornValueThatLooksLikeAGroup(t *testing.T) {
	t.Parallel()
	before := laid(1, 100)
	// A header whose last byte is zero can be completed by the sector behind it.
	endsInZero := make([]byte, HeaderBytes+2)
	for n := 0; n == 0 || endsInZero[HeaderBytes-1] != 0; n++ {
		endsInZero[HeaderBytes], endsInZero[HeaderBytes+1] = byte(n), byte(n>>8)
		seal(endsInZero, 1, 2*sector-11)
	}
	for name, c := range map[string]struct {
		at    int
		value []byte
	}{
		"in the first sector":     {200, forged(1, 200)},
		"in a later sector":       {sector + 50, forged(1, sector+50)},
		"across two sectors":      {2*sector - 5, forged(1, 2*sector-5)},
		"behind a missing sector": {sector, forged(1, sector-3)[3:]},
		"before a missing sector": {2*sector - 11, endsInZero[:11]},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := bytes.Repeat([]byte{'x'}, 3*sector)
			copy(p[c.at-len(before):], c.value)
			crashes := 0
			var start func(data []byte, depth int) *Log
			start = func(data []byte, depth int) *Log {
				mem := holding(t, 1, data)
				l, groups, err := openAny(tearingFS{pebblefs.Adapt(mem), tearing{t: t, synced: data, torn: func(left []byte) {
					if crashes++; depth > 0 {
						start(left, depth-1)
					}
				}}})
				require.NoError(t, err)
				require.Contains(t, []int{1, 2}, groups)
				requireTidy(t, mem, l)
				return l
			}
			_, err := start(append(slices.Clone(before), make([]byte, 8*sector-len(before))...), 2).Append(p)
			require.NoError(t, err)
			require.Greater(t, crashes, 16)
		})
	}
}

// TestTornValueAtTheEndOfTheFile: the file has not grown as far as the header of the torn group says.
func TestTornValueAtTheEndOfTheFile(t *testing.T) {
	t.Parallel()
	data := laid(1, 100, 900)
	copy(data[300:], forged(1, 300))
	_, groups, err := openAny(pebblefs.Adapt(holding(t, 1, data[:sector])))
	require.NoError(t, err)
	require.Equal(t, 1, groups)
}

// reused is a file as earlier releases left it. It was the segment former, and a value in it passes for a group of the
// segment that it is now.
func reused(former, segment uint64, sizes ...int) []byte {
	data := laid(former, 700, 300, 1000, 500)
	copy(data[1500:], forged(segment, 1500))
	seal(data[1020:2020], former, 1020)
	copy(data, laid(segment, sizes...))
	return data
}

func TestReusedFileOfAnEarlierRelease(t *testing.T) {
	t.Parallel()
	for _, former := range []uint64{1, 214, 1<<32 - 9} {
		mem := holding(t, former+5, reused(former, former+5, 100, 100))
		replace(t, mem, "dir/log/0000000000000002.spare", laid(2, 100))
		l, groups, err := openAny(pebblefs.Adapt(mem))
		require.NoError(t, err)
		require.Equal(t, 2, groups)
		requireTidy(t, mem, l)
	}
}

// TestOnlyTheLastEndIsInDoubt: whatever follows the end of an older segment, the next head confirms that end.
func TestOnlyTheLastEndIsInDoubt(t *testing.T) {
	t.Parallel()
	next := []byte{HeaderBytes + 7: 120}
	seal(next, 2, 0)
	older := slices.Concat(laid(1, 100), []byte("old"), forged(1, 123))
	_, groups, err := openAny(pebblefs.Adapt(holding(t, 1, older, next)))
	require.NoError(t, err)
	require.Equal(t, 1, groups)

	_, _, err = openAny(pebblefs.Adapt(holding(t, 1, older, make([]byte, len(next)))))
	require.ErrorContains(t, err, "is damaged at byte 120", "without that head, it is the last one")
}

// TestDamageBeforeATornWrite: the torn group shows that the damaged one was durable, so that must not be dropped.
func TestDamageBeforeATornWrite(t *testing.T) {
	t.Parallel()
	for _, good := range [][]byte{append(laid(9, 100, 100), make([]byte, 99)...), reused(4, 9, 100, 100)} {
		clear(good[120+HeaderBytes : 220])
		for at := 20; at < 120; at++ {
			flipped, wiped := slices.Clone(good), slices.Clone(good)
			flipped[at] ^= 1 << (at % 8)
			clear(wiped[at:120])
			for _, bad := range [][]byte{flipped, wiped} {
				_, _, err := openAny(pebblefs.Adapt(holding(t, 9, bad)))
				require.ErrorContains(t, err, "is damaged at byte 20", "byte %d", at)
			}
		}
	}
}

// TestOrdinaryGroupsTakeOneSync: only a group that may mimic a header pays for a second one.
func TestOrdinaryGroupsTakeOneSync(t *testing.T) {
	t.Parallel()
	rng := rand.New(rand.NewPCG(1, 2))
	for at := range int64(2 * sector) {
		p := make([]byte, HeaderBytes+1+rng.IntN(3*sector))
		for i := range p {
			p[i] = byte(rng.IntN(2) * rng.IntN(256))
		}
		seal(p, 3, at)
		require.False(t, mimics(p, 3, at, 16<<20), at)
	}
	require.True(t, mimics(bytes.Repeat([]byte{0, 1}, 2*maxChecksums), 3, 0, 16<<20), "the search is bounded")
}

// The search skips zeros, but no header among them.
func TestAHeaderAmongZerosIsFound(t *testing.T) {
	t.Parallel()
	for at := HeaderBytes; at < 60; at++ {
		for _, rest := range []int{0, 40} {
			p := slices.Concat(make([]byte, at), forged(3, at)[:HeaderBytes], make([]byte, rest))
			require.True(t, mimics(p, 3, 0, 16<<20), "at %d", at)
			require.False(t, mimics(p, 4, 0, 16<<20), "at %d", at)
		}
	}
}

// BenchmarkAppend writes to a log that drops its older segments, as a busy server does. Half of the bytes of "dense"
// groups could begin a header.
func BenchmarkAppend(b *testing.B) {
	entry := "e\x00\x00\x00\x60csum\x00\x00\x00\x00\x00\x01\x02\x03\x00\x00\x00\x00\x00\x00\x00\x02\x00" +
		"app/settings/some-key a value of the kind that programs store, in plain text"
	for _, c := range []struct {
		name, unit string
		size       int
	}{{"entries", entry, 256}, {"entries", entry, 16 << 10}, {"text", "x", 512 << 10}, {"dense", "\x00\x01", 512 << 10}} {
		b.Run(fmt.Sprint(c.name, "/", c.size), func(b *testing.B) {
			l, err := Open(files.OS, b.TempDir(), Sizes{}, func(p []byte) []byte { return p }, nil)
			require.NoError(b, err)
			defer l.Close()
			p := bytes.Repeat([]byte(c.unit), c.size)[:c.size]
			b.SetBytes(int64(len(p)))
			for b.Loop() {
				at, err := l.Append(p)
				require.NoError(b, err)
				require.NoError(b, l.Drop(at.Segment-1))
			}
		})
	}
}

// BenchmarkMimics searches the group of one large value.
func BenchmarkMimics(b *testing.B) {
	random := make([]byte, 100_000)
	rand.NewChaCha8([32]byte{}).Read(random)
	for name, p := range map[string][]byte{"random": random, "text": bytes.Repeat([]byte{'x'}, len(random)),
		"zeros": make([]byte, len(random))} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				require.False(b, mimics(p, 3, 1000, 16<<20))
			}
		})
	}
}
