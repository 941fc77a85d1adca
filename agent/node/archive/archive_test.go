package archive

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"concord/agent/node/machine"
	"concord/agent/wire"
	"concord/catalog"
	"concord/raft"
	"concord/store"
	"concord/store/memstore"
)

// cluster is one server's state, without a cluster around it.
type cluster struct {
	mu sync.Mutex
	m  *machine.Machine
	// fail, if not nil, is called before each request, lose after it was carried out.
	fail, lose func(*wire.Request) *wire.Response
}

type memory struct{}

func (memory) Open() (store.Store, error)  { return memstore.Open(memstore.NewDisk()), nil }
func (memory) Fresh() (store.Store, error) { return memstore.Open(memstore.NewDisk()), nil }
func (memory) Adopt(store.Store) error     { return nil }

func newCluster(t require.TestingT) *cluster {
	m, err := machine.Open(memory{})
	require.NoError(t, err)
	return &cluster{m: m}
}

func (c *cluster) Do(_ context.Context, req *wire.Request) *wire.Response {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.fail != nil {
		if resp := c.fail(req); resp != nil {
			return resp
		}
	}
	resp := c.carry(req)
	if c.lose != nil {
		if lost := c.lose(req); lost != nil {
			return lost
		}
	}
	return resp
}

func (c *cluster) carry(req *wire.Request) *wire.Response {
	if req.Procedure != nil { // a cluster without an ID, which takes any snapshot
		return &wire.Response{Reply: &wire.Reply{Standing: &wire.Standing{}}}
	}
	if req.Read != nil {
		a, applied, err := c.m.Read(req.Read.Query)
		if err != nil {
			return &wire.Response{Code: wire.Failed, Err: err.Error()}
		}
		a.Epoch = catalog.Epoch{Cluster: 1, Restore: c.m.EpochAt(applied).Restore}
		return &wire.Response{Answer: &a, Applied: applied}
	}
	out, err := c.m.Apply([]raft.Entry{{Index: c.m.Applied().Index + 1, Term: 7, Type: raft.EntryCommand, Data: req.Command}})
	if err != nil {
		return &wire.Response{Code: wire.Failed, Err: err.Error()}
	}
	return &wire.Response{Result: &out.Results[0]}
}

func (c *cluster) do(command catalog.Command) *catalog.Result {
	return c.carry(&wire.Request{Command: wire.AppendCommand(nil, command)}).Result
}

func (c *cluster) put(key, value string) {
	c.do(&catalog.KVWrite{Op: catalog.KVSet, Key: key, Value: []byte(value)})
}

func (c *cluster) fill(n, size int) {
	for i := range n {
		c.put(fmt.Sprintf("key/%04d", i), string(bytes.Repeat([]byte{byte(i)}, size)))
	}
}

func (c *cluster) dump(t require.TestingT) []*catalog.DirEntry {
	a, _, err := c.m.Read(&catalog.KVListQuery{})
	require.NoError(t, err)
	return a.Value.([]*catalog.DirEntry)
}

func save(t require.TestingT, c *cluster, dir string) []byte {
	s, err := Save(context.Background(), c, wire.Default, dir)
	require.NoError(t, err)
	var b bytes.Buffer
	require.NoError(t, s.Write(&b))
	require.NoError(t, s.Close())
	return b.Bytes()
}

// restoreFrom does what the endpoint does. The state is closed then.
func restoreFrom(ctx context.Context, c Cluster, archive io.Reader, dir string) (*State, error) {
	s, err := LoadFor(ctx, c, archive, dir)
	if err != nil {
		return nil, err
	}
	return s, errors.Join(s.Restore(ctx, c), s.Close())
}

func nothing(Record) error { return nil }

func TestSaveAndRestore(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	from, to := newCluster(t), newCluster(t)
	from.fill(40, 100<<10)
	to.put("old", "x")
	archive := save(t, from, dir)
	m, err := Read(bytes.NewReader(archive), nothing)
	require.NoError(t, err)
	require.Equal(t, Meta{Version: Version, ID: m.ID, Index: 40, Term: 7, Size: m.Size}, m)
	require.Greater(t, m.Size, int64(40*100<<10))
	for range 2 {
		again, err := restoreFrom(context.Background(), to, bytes.NewReader(archive), dir)
		require.NoError(t, err)
		require.Equal(t, m, again.Meta)
		require.Empty(t, again.Missing)
		require.Equal(t, from.dump(t), to.dump(t))
		to.put("new", "x")
		require.Greater(t, to.dump(t)[40].ModifyIndex, m.Index)
	}
	left, err := os.ReadDir(dir)
	require.NoError(t, err)
	require.Empty(t, left)

	empty := save(t, newCluster(t), dir)
	_, err = restoreFrom(context.Background(), to, bytes.NewReader(empty), dir)
	require.NoError(t, err)
	require.Empty(t, to.dump(t))
}

// A key with a TTL keeps it in an archive, unless it was written again without one.
func TestKeysWithTTL(t *testing.T) {
	t.Parallel()
	from, to := newCluster(t), newCluster(t)
	for _, key := range []string{"a", "b"} {
		write := catalog.KVWrite{Op: catalog.KVSet, Key: key, Value: []byte("v")}
		from.carry(&wire.Request{Command: wire.AppendCommand(nil, &catalog.WriteWithTTL{Write: write, TTL: time.Minute})})
	}
	from.put("b", "for ever")
	archive := save(t, from, "")
	done, err := restoreFrom(context.Background(), to, bytes.NewReader(archive), "")
	require.NoError(t, err)
	require.Empty(t, done.Missing)
	require.Equal(t, from.dump(t), to.dump(t))
	var ignored []string
	for _, r := range recordsOf(t, bytes.NewReader(archive))[kindKV] {
		ignored = append(ignored, r.Ignored())
	}
	require.Equal(t, []string{"TTLs of keys", ""}, ignored, "by Consul")
	ttls := read[[]*catalog.KeyTTL](t, to, &catalog.KeyTTLsQuery{})
	require.Len(t, ttls, 1)
	require.Equal(t, []any{"a", time.Minute}, []any{ttls[0].Key, ttls[0].TTL})
	to.carry(&wire.Request{Command: wire.AppendCommand(nil, &catalog.EndKeys{Keys: []catalog.KeyTTL{*ttls[0]}})})
	require.Len(t, to.dump(t), 1)
}

// A client that loses its lock by a restore may not know it yet. So nobody else gets the key for the lock-delay, and
// the next holder has a greater LockIndex than all before.
func TestLocksAfterRestore(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	do := func(cmd catalog.Command) *catalog.Result {
		return c.carry(&wire.Request{Command: wire.AppendCommand(nil, cmd)}).Result
	}
	do(&catalog.Register{Node: "n", Address: "10.0.0.1"})
	session := func(id string) {
		r := do(&catalog.CreateSession{Session: catalog.Session{ID: id, Node: "n", Behavior: catalog.BehaviorRelease,
			LockDelay: time.Second}})
		require.Empty(t, r.Err)
	}
	lock := func(key, id string) *catalog.Result {
		return do(&catalog.KVWrite{Op: catalog.KVLock, Key: key, Session: id})
	}
	old, late := uuid.NewString(), uuid.NewString()
	session(old)
	require.True(t, lock("kept", old).OK)
	c.put("free", "")
	archive := save(t, c, "")
	session(late)
	var last uint64
	for _, key := range []string{"free", "new"} {
		for range 5 {
			require.True(t, do(&catalog.KVWrite{Op: catalog.KVUnlock, Key: key, Session: late}).Err == "")
			r := lock(key, late)
			require.True(t, r.OK)
			last = max(last, r.LockIndex)
		}
	}
	_, err := restoreFrom(context.Background(), c, bytes.NewReader(archive), "")
	require.NoError(t, err)
	require.True(t, lock("kept", old).OK, "it still holds the key")
	delays := read[[]*catalog.LockDelay](t, c, &catalog.LockDelaysQuery{})
	require.Len(t, delays, 2)
	for _, d := range delays {
		require.False(t, lock(d.Key, old).OK)
		do(&catalog.EndLockDelays{Delays: []catalog.LockDelay{*d}})
		r := lock(d.Key, old)
		require.True(t, r.OK)
		require.Greater(t, r.LockIndex, last)
	}
}

// Lost answers and changes of the leader do no harm.
func TestLostAnswers(t *testing.T) {
	t.Parallel()
	from, to := newCluster(t), newCluster(t)
	from.fill(20, 100<<10)
	pages := 0
	from.fail = func(*wire.Request) *wire.Response {
		if pages++; pages == 3 {
			from.m.Flush()()
			from.m.Flush()() // forgets the snapshot
			from.m.Flush()()
			return &wire.Response{Code: wire.NoLeader, Err: "No cluster leader"}
		}
		return nil
	}
	archive := save(t, from, "")
	require.Greater(t, pages, 5)
	losses := map[string]bool{}
	to.lose = func(req *wire.Request) *wire.Response {
		if k := string(req.Command); !losses[k] {
			losses[k] = true
			return &wire.Response{Code: wire.Unknown, Err: "leadership lost while committing log"}
		}
		return nil
	}
	_, err := restoreFrom(context.Background(), to, bytes.NewReader(archive), "")
	require.NoError(t, err)
	require.Equal(t, from.dump(t), to.dump(t))

	from.fail = func(*wire.Request) *wire.Response {
		return &wire.Response{Code: wire.NoLeader, Err: "No cluster leader"}
	}
	_, err = Save(context.Background(), from, wire.Default, "")
	require.ErrorContains(t, err, "No cluster leader")
}

// The last step is applied, and its response is lost. The restore has deleted the client's token, or another has begun.
func TestRestoreKeepsAnUnknownOutcome(t *testing.T) {
	t.Parallel()
	from := newCluster(t)
	from.put("k", "restored")
	for _, next := range []*wire.Response{{Code: wire.Denied}, {Result: &catalog.Result{Err: "another one has begun"}}} {
		to := newCluster(t)
		to.lose = func(req *wire.Request) *wire.Response {
			if c, _ := wire.DecodeRestore(req.Command); c.Step != wire.RestoreEnd {
				return nil
			}
			to.fail = func(*wire.Request) *wire.Response { return next }
			return &wire.Response{Code: wire.Unknown}
		}
		_, err := restoreFrom(t.Context(), to, bytes.NewReader(save(t, from, "")), "")
		var failed *RequestError
		require.ErrorAs(t, err, &failed)
		require.Equal(t, wire.Unknown, failed.Response.Code)
		require.Equal(t, from.dump(t), to.dump(t))
	}
}

// A restore that fails half way leaves everything as it was.
func TestFailedRestore(t *testing.T) {
	t.Parallel()
	from, to := newCluster(t), newCluster(t)
	from.fill(20, 100<<10)
	archive := save(t, from, "")
	to.put("old", "x")
	before, last := to.dump(t), wire.Restore{}
	to.fail = func(req *wire.Request) *wire.Response {
		if last, _ = wire.DecodeRestore(req.Command); last.Seq == 1 {
			return &wire.Response{Code: wire.Refused, Err: "no"}
		}
		return nil
	}
	_, err := restoreFrom(context.Background(), to, bytes.NewReader(archive), "")
	var refused *RequestError
	require.ErrorAs(t, err, &refused)
	require.Equal(t, before, to.dump(t))
	require.Equal(t, wire.RestoreAbort, last.Step, "it was given up")
	to.fail = nil
	_, err = restoreFrom(context.Background(), to, bytes.NewReader(archive), "")
	require.NoError(t, err)
	require.Equal(t, from.dump(t), to.dump(t))

	broken := errors.New("the caller hung up")
	_, err = restoreFrom(context.Background(), to, io.MultiReader(bytes.NewReader(archive[:len(archive)/2]), errorReader{broken}), "")
	require.ErrorIs(t, err, broken)
}

type errorReader struct{ err error }

func (r errorReader) Read([]byte) (int, error) { return 0, r.err }

// Each damaged byte is found, except for hints in the header of the compressed file, and unused bits between its
// blocks.
func TestDamage(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	c.fill(10, 30)
	archive := save(t, c, "")
	all := func(in []byte) (m Meta, out []byte, err error) {
		m, err = Read(bytes.NewReader(in), func(r Record) error {
			out = append(append(out, r.Type), r.Value...)
			return nil
		})
		return m, out, err
	}
	meta, want, err := all(archive)
	require.NoError(t, err)
	harmless := 0
	for i := range archive {
		for _, flip := range []byte{0x01, 0x80, 0xff} {
			bad := bytes.Clone(archive)
			bad[i] ^= flip
			if m, got, err := all(bad); err == nil {
				harmless++
				require.Equal(t, meta, m, "byte %d ^ %#x", i, flip)
				require.Equal(t, want, got, "byte %d ^ %#x", i, flip)
			}
		}
		_, err := Read(bytes.NewReader(archive[:i]), nothing)
		require.Error(t, err, "cut at %d", i)
	}
	require.Less(t, harmless, 40)
	_, err = Read(bytes.NewReader(append(bytes.Clone(archive), 0)), nothing)
	require.ErrorIs(t, err, ErrCorrupt)
	_, err = Read(bytes.NewReader(append(bytes.Clone(archive), archive...)), nothing)
	require.ErrorIs(t, err, ErrCorrupt)
}

// file is a part of a hand-made archive.
type file struct{ name, text string }

func pack(t require.TestingT, files ...file) io.Reader {
	var b bytes.Buffer
	gz := gzip.NewWriter(&b)
	w := tar.NewWriter(gz)
	for _, f := range files {
		require.NoError(t, w.WriteHeader(&tar.Header{Name: f.name, Size: int64(len(f.text)), Mode: 0o600}))
		_, err := io.WriteString(w, f.text)
		require.NoError(t, err)
	}
	require.NoError(t, errors.Join(w.Close(), gz.Close()))
	return &b
}

func TestRefused(t *testing.T) {
	t.Parallel()
	meta := func(text string) file { return file{metaName, text} }
	own := func(state string) io.Reader {
		about := fmt.Sprintf(`{"Version":"concord-1","Index":5,"Size":%d}`, len(state))
		return pack(t, meta(about), file{stateName, state})
	}
	state := "\x81\xa9LastIndex\x05"
	good := meta(fmt.Sprintf(`{"Version":1,"Index":5,"Size":%d}`, len(state)))
	for name, c := range map[string]struct {
		in   io.Reader
		want string
	}{
		"nothing":         {bytes.NewReader(nil), "failed to decompress snapshot: EOF"},
		"not compressed":  {bytes.NewReader([]byte("hello, this is no archive")), "failed to decompress snapshot: gzip: invalid header"},
		"short":           {bytes.NewReader([]byte("hello")), "failed to decompress snapshot: unexpected EOF"},
		"no files":        {pack(t), "failed to read snapshot file: failed to read snapshot metadata: unexpected EOF"},
		"another file":    {pack(t, file{"x", ""}), `unexpected file "x" in snapshot`},
		"no JSON":         {pack(t, meta("x")), "failed to decode snapshot metadata"},
		"newer":           {pack(t, meta(`{"Version":2}`)), "it has version 2, and version 1 is readable"},
		"newer own":       {pack(t, meta(`{"Version":"concord-2"}`)), `it has version "concord-2"`},
		"no version":      {pack(t, meta(`{}`)), "has an unsupported format version"},
		"no state":        {pack(t, good), "failed to read or write snapshot data: unexpected EOF"},
		"other size":      {pack(t, good, file{stateName, "x"}), "the state has 1 bytes, not"},
		"no sums":         {pack(t, good, file{stateName, state}), "failed to read snapshot checksums"},
		"wrong sums":      {pack(t, good, file{stateName, state}, file{sumsName, "x"}), "the checksums do not match"},
		"half a record":   {pack(t, meta(`{"Version":1,"Size":2}`), file{stateName, "\x80\x02"}), "last record is not complete"},
		"own other state": {own("CONCORD\x02\x00"), "the state begins with"},
		"own large block": {own(ownMagic + "\xff\xff\xff\xff\x0f"), "a block of"},
		"own longer":      {own(ownMagic + "\x00\x00"), "trailing data after the state"},
	} {
		_, err := Read(c.in, nothing)
		require.ErrorContains(t, err, c.want, name)
	}
}

func TestSaveWithoutRoomForItsFile(t *testing.T) {
	t.Parallel()
	for _, pages := range []int{0, 1} {
		from, to := newCluster(t), newCluster(t)
		from.fill(30, 100<<10)
		want := from.dump(t)
		s, err := saveWhile(t.Context(), from, wire.Default, t.TempDir(), func() bool { pages--; return pages >= 0 })
		require.NoError(t, err)
		file, err := s.state.Stat()
		require.NoError(t, err)
		require.Zero(t, file.Size())

		from.put("later", "x")
		var b bytes.Buffer
		require.NoError(t, s.Write(&b))
		require.ErrorContains(t, s.Write(io.Discard), machine.ErrSnapshotGone.Error())
		require.NoError(t, s.Close())
		_, err = restoreFrom(t.Context(), to, &b, t.TempDir())
		require.NoError(t, err)
		require.Equal(t, want, to.dump(t))
	}
}
