package wire

import (
	"slices"
	"time"

	"concord/internal/msgpack"
	"concord/raft"
)

// AppendRaft appends an encoded message to dst.
func AppendRaft(dst []byte, m *raft.Message) []byte {
	fields := 22 // earlier versions did not know what follows
	switch {
	case m.Cluster != "":
		fields = 26
	case m.Clock != 0 || m.Sure != 0:
		fields = 25
	case m.Lease:
		fields = 23
	}
	p := msgpack.AppendArray(append(slices.Grow(dst, raftSize(m)), Version), fields)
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
	p = msgpack.AppendBool(msgpack.AppendBool(p, m.Voter), m.Lost)
	if fields > 22 {
		p = msgpack.AppendBool(p, m.Lease)
	}
	if fields > 23 {
		p = msgpack.AppendInt(msgpack.AppendInt(p, int64(m.Clock)), int64(m.Sure))
	}
	if fields > 25 {
		p = msgpack.AppendString(p, m.Cluster)
	}
	return p
}

// raftSize is about how long a message gets.
func raftSize(m *raft.Message) int {
	n := 256 + len(m.Chunk) + len(m.Cursor) + len(m.Next)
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
		return appendOptional(p, e.Config, appendConfig)
	}
	return msgpack.AppendBytes(p, e.Data)
}

// appendConfig leaves out the cluster's name if there is none, because earlier versions knew no names.
func appendConfig(p []byte, c *raft.Configuration) []byte {
	if c.Cluster == "" {
		return appendList(msgpack.AppendArray(p, 1), c.Servers, appendServer)
	}
	return msgpack.AppendString(appendList(msgpack.AppendArray(p, 2), c.Servers, appendServer), c.Cluster)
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

// RaftType is the type of an encoded message, without decoding the rest; 0 if it is malformed.
func RaftType(p []byte) raft.MessageType {
	r := begin(p)
	r.fields(22)
	t := raft.MessageType(r.small())
	if r.Err != nil {
		return 0
	}
	return t
}

// DecodeRaft decodes what AppendRaft wrote. Entries' data and chunks alias p.
func DecodeRaft(p []byte) (raft.Message, error) {
	r := begin(p)
	more := r.fields(22)
	var m raft.Message
	m.Type = raft.MessageType(r.small())
	m.From, m.To = raft.ID(r.string()), raft.ID(r.string())
	m.Term, m.LastIndex, m.LastTerm = r.Uint(), r.Uint(), r.Uint()
	m.Transfer = r.Bool()
	m.PrevIndex, m.PrevTerm = r.Uint(), r.Uint()
	if n := r.Array(); n > 0 {
		m.Entries = make([]raft.Entry, 0, min(n, len(r.P)/leastEntry+1))
		for ; n > 0 && r.Err == nil; n-- {
			m.Entries = append(m.Entries, r.entry())
		}
	}
	m.Commit, m.SentAt, m.Round = r.Uint(), time.Duration(r.Int()), r.Uint()
	m.Reject = r.Bool()
	m.Match, m.HintIndex, m.HintTerm = r.Uint(), r.Uint(), r.Uint()
	r.snapshot(&m)
	m.ReadID, m.Index = r.Uint(), r.Uint()
	m.Voter, m.Lost = r.Bool(), r.Bool()
	m.Lease = added(r, &more, (*reader).Bool)
	m.Clock, m.Sure = added(r, &more, readDuration), added(r, &more, readDuration)
	m.Cluster = added(r, &more, (*reader).string)
	r.Skip(more)
	if err := r.end(); err != nil {
		return raft.Message{}, err
	}
	return m, nil
}

func (r *reader) entry() raft.Entry {
	more := r.fields(4)
	e := raft.Entry{Term: r.Uint(), Index: r.Uint(), Type: raft.EntryType(r.small())}
	if e.Type == raft.EntryConfig {
		e.Config = readOptional(r, (*reader).config)
	} else {
		e.Data = r.Bytes()
	}
	r.Skip(more)
	return e
}

func (r *reader) config() *raft.Configuration {
	more := r.fields(1)
	c := &raft.Configuration{Servers: readList(r, leastServer, (*reader).server)}
	c.Cluster = added(r, &more, (*reader).string)
	r.Skip(more)
	return c
}

func (r *reader) server() raft.Server {
	more := r.fields(3)
	s := raft.Server{ID: raft.ID(r.string()), Address: r.string(), Suffrage: raft.Suffrage(r.small())}
	r.Skip(more)
	return s
}

// snapshot reads what appendSnapshot wrote.
func (r *reader) snapshot(m *raft.Message) {
	if r.Nil() {
		return
	}
	more := r.fields(8)
	m.Snapshot = &raft.SnapshotMeta{Index: r.Uint(), Term: r.Uint(), Config: *r.config(), ConfigIndex: r.Uint()}
	m.Cursor, m.Chunk, m.Next, m.Done = r.Bytes(), r.Bytes(), r.Bytes(), r.Bool()
	r.Skip(more)
}
