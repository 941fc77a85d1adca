// Package raftwire encodes the messages of package raft, in the bytes that Concord's servers send. It needs no other
// module. Use it if you drive a raft.Node yourself.
//
// A message is a version byte and a MessagePack array. New fields come only at the end, and a decoder skips the fields
// that it does not know, so releases can be mixed. The encoding has no length and no checksum: framing is the
// transport's job.
package raftwire

import (
	"slices"
	"time"

	"concord/internal/msgpack"
	"concord/internal/msgpack/codec"
	"concord/raft"
)

type reader = codec.Reader

// The least sizes of elements of lists.
const (
	leastServer = 4
	leastEntry  = 5
	leastReach  = 4
)

// Append appends the encoded message to dst.
func Append(dst []byte, m *raft.Message) []byte {
	fields := 22 // earlier versions did not know what follows
	switch {
	case len(m.Disks) > 0:
		fields = 32
	case m.Reached != raft.Position{}:
		fields = 31
	case m.Stateless:
		fields = 29
	case m.Level != 0:
		fields = 28
	case m.ToAddress != "":
		fields = 27
	case m.Cluster != "":
		fields = 26
	case m.Clock != 0 || m.Sure != 0:
		fields = 25
	case m.Lease:
		fields = 23
	}
	p := msgpack.AppendArray(append(slices.Grow(dst, raftSize(m)), codec.Version), fields)
	p = msgpack.AppendUint(p, uint64(m.Type))
	p = msgpack.AppendString(p, string(m.From))
	p = msgpack.AppendString(p, string(m.To))
	p = msgpack.AppendUint(p, m.Term)
	p = msgpack.AppendUint(p, m.LastIndex)
	p = msgpack.AppendUint(p, m.LastTerm)
	p = msgpack.AppendBool(p, m.Transfer)
	p = msgpack.AppendUint(p, m.PrevIndex)
	p = msgpack.AppendUint(p, m.PrevTerm)
	p = msgpack.AppendArray(p, len(m.Entries))
	for i := range m.Entries {
		p = appendEntry(p, &m.Entries[i])
	}
	p = msgpack.AppendUint(p, m.Commit)
	p = msgpack.AppendInt(p, int64(m.SentAt))
	p = msgpack.AppendUint(p, m.Round)
	p = msgpack.AppendBool(p, m.Reject)
	p = msgpack.AppendUint(p, m.Match)
	p = msgpack.AppendUint(p, m.HintIndex)
	p = msgpack.AppendUint(p, m.HintTerm)
	p = appendSnapshot(p, m)
	p = msgpack.AppendUint(p, m.ReadID)
	p = msgpack.AppendUint(p, m.Index)
	return appendAdded(msgpack.AppendBool(msgpack.AppendBool(p, m.Voter), m.Lost), m, fields)
}

// appendAdded appends the fields that earlier versions did not know, up to a total number of fields.
func appendAdded(p []byte, m *raft.Message, fields int) []byte {
	if fields > 22 {
		p = msgpack.AppendBool(p, m.Lease)
	}
	if fields > 23 {
		p = msgpack.AppendInt(msgpack.AppendInt(p, int64(m.Clock)), int64(m.Sure))
	}
	if fields > 25 {
		p = msgpack.AppendString(p, m.Cluster)
	}
	if fields > 26 {
		p = msgpack.AppendString(p, m.ToAddress)
	}
	if fields > 27 {
		p = msgpack.AppendUint(p, uint64(m.Level))
	}
	if fields > 28 {
		p = msgpack.AppendBool(p, m.Stateless)
	}
	if fields > 29 {
		p = msgpack.AppendUint(msgpack.AppendUint(p, m.Reached.Index), m.Reached.Term)
	}
	if fields > 31 {
		p = codec.AppendList(p, m.Disks, appendReach)
	}
	return p
}

func appendReach(p []byte, r raft.Reach) []byte {
	p = msgpack.AppendString(msgpack.AppendArray(p, 3), string(r.ID))
	return msgpack.AppendUint(msgpack.AppendUint(p, r.Index), r.Term)
}

// raftSize is about how long a message gets.
func raftSize(m *raft.Message) int {
	n := 256 + 64*len(m.Disks) + len(m.Chunk) + len(m.Cursor) + len(m.Next)
	for i := range m.Entries {
		n += 32 + len(m.Entries[i].Data)
	}
	return n
}

func appendEntry(p []byte, e *raft.Entry) []byte {
	p = msgpack.AppendArray(p, 4)
	p = msgpack.AppendUint(p, e.Term)
	p = msgpack.AppendUint(p, e.Index)
	p = msgpack.AppendUint(p, uint64(e.Type))
	if e.Type == raft.EntryConfig {
		return codec.AppendOptional(p, e.Config, appendConfig)
	}
	return msgpack.AppendBytes(p, e.Data)
}

// appendConfig leaves out the cluster's name if there is none, because earlier versions knew no names.
func appendConfig(p []byte, c *raft.Configuration) []byte {
	if c.Cluster == "" {
		return codec.AppendList(msgpack.AppendArray(p, 1), c.Servers, appendServer)
	}
	return msgpack.AppendString(codec.AppendList(msgpack.AppendArray(p, 2), c.Servers, appendServer), c.Cluster)
}

func appendServer(p []byte, s raft.Server) []byte {
	p = msgpack.AppendString(msgpack.AppendArray(p, 3), string(s.ID))
	p = msgpack.AppendString(p, s.Address)
	return msgpack.AppendUint(p, uint64(s.Suffrage))
}

// appendSnapshot writes the fields of a snapshot's chunk, or nil where there are none.
func appendSnapshot(p []byte, m *raft.Message) []byte {
	if m.Snapshot == nil {
		return append(p, msgpack.CodeNil)
	}
	p = msgpack.AppendArray(p, 8)
	p = msgpack.AppendUint(p, m.Snapshot.Index)
	p = msgpack.AppendUint(p, m.Snapshot.Term)
	p = appendConfig(p, &m.Snapshot.Config)
	p = msgpack.AppendUint(p, m.Snapshot.ConfigIndex)
	p = msgpack.AppendBytes(p, m.Cursor)
	p = msgpack.AppendBytes(p, m.Chunk)
	p = msgpack.AppendBytes(p, m.Next)
	return msgpack.AppendBool(p, m.Done)
}

func readDuration(r *reader) time.Duration { return time.Duration(r.Int()) }

// Type returns the type of an encoded message without decoding the rest, or 0 if the beginning of the message
// is malformed.
func Type(p []byte) raft.MessageType {
	r := codec.Begin(p)
	r.Fields(22)
	t := raft.MessageType(r.Small())
	if r.Err != nil {
		return 0
	}
	return t
}

// Decode decodes what Append wrote, in this release or an earlier one. Other bytes are an error, never a panic. The
// message shares memory with p, so do not use p again.
func Decode(p []byte) (raft.Message, error) {
	r := codec.Begin(p)
	more := r.Fields(22)
	var m raft.Message
	m.Type = raft.MessageType(r.Small())
	m.From, m.To = raft.ID(r.Str()), raft.ID(r.Str())
	m.Term, m.LastIndex, m.LastTerm = r.Uint(), r.Uint(), r.Uint()
	m.Transfer = r.Bool()
	m.PrevIndex, m.PrevTerm = r.Uint(), r.Uint()
	if n := r.Array(); n > 0 {
		m.Entries = make([]raft.Entry, 0, min(n, len(r.P)/leastEntry+1))
		for ; n > 0 && r.Err == nil; n-- {
			m.Entries = append(m.Entries, readEntry(r))
		}
	}
	m.Commit, m.SentAt, m.Round = r.Uint(), time.Duration(r.Int()), r.Uint()
	m.Reject = r.Bool()
	m.Match, m.HintIndex, m.HintTerm = r.Uint(), r.Uint(), r.Uint()
	readSnapshot(r, &m)
	m.ReadID, m.Index = r.Uint(), r.Uint()
	m.Voter, m.Lost = r.Bool(), r.Bool()
	m.Lease = codec.Added(r, &more, (*reader).Bool)
	m.Clock, m.Sure = codec.Added(r, &more, readDuration), codec.Added(r, &more, readDuration)
	m.Cluster = codec.Added(r, &more, (*reader).Str)
	m.ToAddress = codec.Added(r, &more, (*reader).Str)
	m.Level = codec.Added(r, &more, (*reader).Small)
	m.Stateless = codec.Added(r, &more, (*reader).Bool)
	m.Reached.Index, m.Reached.Term = codec.Added(r, &more, (*reader).Uint), codec.Added(r, &more, (*reader).Uint)
	m.Disks = codec.Added(r, &more, readDisks)
	r.Skip(more)
	if err := r.End(); err != nil {
		return raft.Message{}, err
	}
	return m, nil
}

func readDisks(r *reader) []raft.Reach { return codec.ReadList(r, leastReach, readReach) }

func readReach(r *reader) raft.Reach {
	more := r.Fields(3)
	reach := raft.Reach{ID: raft.ID(r.Str()), Position: raft.Position{Index: r.Uint(), Term: r.Uint()}}
	r.Skip(more)
	return reach
}

func readEntry(r *reader) raft.Entry {
	more := r.Fields(4)
	e := raft.Entry{Term: r.Uint(), Index: r.Uint(), Type: raft.EntryType(r.Small())}
	if e.Type == raft.EntryConfig {
		e.Config = codec.ReadOptional(r, readConfig)
	} else {
		e.Data = r.Bytes()
	}
	r.Skip(more)
	return e
}

func readConfig(r *reader) *raft.Configuration {
	more := r.Fields(1)
	c := &raft.Configuration{Servers: codec.ReadList(r, leastServer, readServer)}
	c.Cluster = codec.Added(r, &more, (*reader).Str)
	r.Skip(more)
	return c
}

func readServer(r *reader) raft.Server {
	more := r.Fields(3)
	s := raft.Server{ID: raft.ID(r.Str()), Address: r.Str(), Suffrage: raft.Suffrage(r.Small())}
	r.Skip(more)
	return s
}

// readSnapshot reads what appendSnapshot wrote.
func readSnapshot(r *reader, m *raft.Message) {
	if r.Nil() {
		return
	}
	more := r.Fields(8)
	m.Snapshot = &raft.SnapshotMeta{Index: r.Uint(), Term: r.Uint(), Config: *readConfig(r), ConfigIndex: r.Uint()}
	m.Cursor, m.Chunk, m.Next, m.Done = r.Bytes(), r.Bytes(), r.Bytes(), r.Bool()
	r.Skip(more)
}
