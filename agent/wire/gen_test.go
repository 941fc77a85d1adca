package wire

import (
	"net/netip"
	"time"

	"pgregory.net/rapid"

	"concord/catalog"
	"concord/catalog/userevent"
	"concord/internal/field"
	"concord/internal/field/fieldtest"
	"concord/raft"
	"concord/swim"
)

// Generators of every message, with the edges that encodings have: nil and empty, and numbers and lengths on
// both sides of each boundary of MessagePack.

var (
	genUint = rapid.OneOf(rapid.Uint64(), rapid.SampledFrom([]uint64{0, 1, 127, 128, 255, 256, 65535, 65536, 1<<32 - 1, 1 << 32, 1<<64 - 1}))
	genInt  = rapid.OneOf(rapid.Int64(), rapid.SampledFrom([]int64{0, -1, -32, -33, -128, -129, 127, 128, 1<<63 - 1, -1 << 63}))
	genBool = rapid.Bool()
	genText = rapid.OneOf(rapid.String(), rapid.StringN(-1, -1, 3), rapid.SampledFrom([]string{"", text(31), text(32), text(255), text(256), text(65536)}))
)

func text(n int) string {
	b := make([]byte, n)
	for i := range b {
		b[i] = 'a' + byte(i%26)
	}
	return string(b)
}

func draw[T any](t *rapid.T, g *rapid.Generator[T]) T { return g.Draw(t, "") }

func genOptional[T any](g *rapid.Generator[T]) *rapid.Generator[*T] {
	return rapid.Ptr(g, true)
}

func genList[T any](g *rapid.Generator[T]) *rapid.Generator[[]T] {
	return rapid.OneOf(rapid.SliceOfN(g, 0, 4), rapid.SliceOfN(g, 0, 20), rapid.Just([]T(nil)))
}

func genSeconds(t *rapid.T) time.Duration { return time.Duration(draw(t, genInt)) }

var (
	genBytes   = genList(rapid.Byte())
	genStrings = genList(genText)
	genMeta    = rapid.OneOf(rapid.MapOfN(genText, genText, 0, 20), rapid.Just(map[string]string(nil)))
)

// genMaybe draws nil, too.
func genMaybe[T any](g *rapid.Generator[*T]) *rapid.Generator[*T] {
	return rapid.OneOf(g, rapid.Just((*T)(nil)))
}

// drawn draws a record by the description of its fields.
func drawn[T any, P interface {
	*T
	field.Record
}]() *rapid.Generator[T] {
	return rapid.Map(fieldtest.Of[T, P](), func(v P) T { return *v })
}

var (
	genAnswer         = fieldtest.Of[catalog.Answer]()
	genTxnAnswer      = fieldtest.Of[catalog.TxnAnswer]()
	genCommand        = rapid.Map(drawn[catalog.AnyCommand](), func(c catalog.AnyCommand) catalog.Command { return c.Command })
	genQuery          = rapid.Map(drawn[catalog.AnyQuery](), func(q catalog.AnyQuery) catalog.Query { return q.Query })
	genRestore        = drawn[Restore]()
	genEvent          = drawn[userevent.Event]()
	genProcedureReply = drawn[Reply]()
)

var genProcedure = rapid.Custom(func(t *rapid.T) Procedure {
	p := newProcedure(draw(t, rapid.IntRange(1, len(procedures)-1)))
	field.Draw(columnsOf(p), fieldtest.Source(t))
	return p
})

var genKey = rapid.Custom(func(t *rapid.T) Key {
	return Key{Digest: [32]byte{31: draw(t, rapid.Byte())}, Nonce: [16]byte{draw(t, rapid.Byte())}}
})

var genRequest = rapid.Custom(func(t *rapid.T) Request {
	q := Request{ID: draw(t, genUint), Hops: draw(t, rapid.Byte()), Timeout: genSeconds(t), Datacenter: draw(t, genText),
		Token: "t" + draw(t, genText), Prepared: draw(t, genText), Agent: draw(t, genText),
		Trace: draw(t, genBool)}
	if draw(t, genBool) {
		q.Seen, q.Wait = draw(t, rapid.Uint64Min(1)), genSeconds(t)
	}
	if draw(t, genBool) {
		q.Until = time.Duration(draw(t, rapid.Int64Min(1)))
	}
	q.Cluster = draw(t, genText)
	if draw(t, genBool) {
		q.Canceled = draw(t, rapid.SliceOfN(genUint, 1, 4))
	}
	if draw(t, genBool) {
		q.Origin = Origin{"a" + draw(t, genText), draw(t, genText), draw(t, genText), draw(t, genText), draw(t, genBool),
			draw(t, genBool), false, draw(t, genText)}
	}
	switch draw(t, rapid.IntRange(0, 3)) {
	case 0:
		q.Command = draw(t, genBytes)
	case 1:
		q.Read = &Read{Query: draw(t, genQuery), Consistency: Consistency(draw(t, rapid.ByteRange(0, 2))), MinIndex: draw(t, genUint), Wait: genSeconds(t)}
		q.Read.Cluster = draw(t, genUint)
		if draw(t, genBool) {
			q.Read.Copy, q.Read.CopyAge = &draw(t, genAnswer).Version, genSeconds(t)
		}
	case 2:
		q.Procedure = draw(t, genProcedure)
	}
	if q.Read == nil && (q.Procedure == nil || q.Logged()) && draw(t, genBool) {
		q.Write = Write{ID: WriteID{1, draw(t, rapid.Byte())}, Age: genSeconds(t), Key: draw(t, genOptional(genKey))}
		for range draw(t, rapid.IntRange(0, 2)) {
			q.Write.After = append(q.Write.After, draw(t, genPosition))
		}
	}
	return q
})

var (
	genPosition = rapid.Custom(func(t *rapid.T) Position {
		return Position{Datacenter: draw(t, genText), Cluster: draw(t, genUint), Index: draw(t, genUint), Added: draw(t, genBool)}
	})
	genResult = rapid.Custom(func(t *rapid.T) catalog.Result {
		return catalog.Result{OK: draw(t, genBool), Err: draw(t, genText), Index: draw(t, genUint), Txn: draw(t, genMaybe(genTxnAnswer))}
	})
	// The answer of a transaction is the last field, and not written if there is none: so are fields behind it.
	genTxnWritten = rapid.Custom(func(t *rapid.T) *catalog.Result {
		return &catalog.Result{OK: draw(t, genBool), Index: draw(t, genUint), Txn: draw(t, genTxnAnswer)}
	})
)

var genResponse = rapid.Custom(func(t *rapid.T) Response {
	s := Response{ID: draw(t, genUint), Code: Code(draw(t, rapid.ByteRange(0, uint8(Conflict)))), Err: draw(t, genText), Leader: draw(t, genText),
		Consistency: Consistency(draw(t, rapid.ByteRange(0, 2))), KnownLeader: draw(t, genBool), Applied: draw(t, genUint), LastContact: genSeconds(t),
		Result: draw(t, genOptional(genResult)), Reply: draw(t, genOptional(genProcedureReply))}
	if draw(t, genBool) {
		s.Answer = draw(t, genAnswer)
	}
	for range draw(t, rapid.IntRange(0, 2)) {
		s.Trace = append(s.Trace, Span{Node: draw(t, genText), Stage: "forward", Start: genSeconds(t), Took: genSeconds(t)})
	}
	if draw(t, genBool) {
		s.Now = time.Duration(draw(t, rapid.Int64Min(1)))
		s.Took, s.Final, s.Parked, s.Nonce = genSeconds(t), draw(t, genBool), draw(t, genText), []byte{1}
		s.Reason, s.Date, s.Position = Reason(draw(t, rapid.Byte())), genSeconds(t), draw(t, genPosition)
	}
	s.Cluster = draw(t, genText)
	return s
})

var (
	genConfig = rapid.Custom(func(t *rapid.T) raft.Configuration {
		return raft.Configuration{Cluster: draw(t, genText), Servers: draw(t, genList(rapid.Custom(func(t *rapid.T) raft.Server {
			return raft.Server{ID: raft.ID(draw(t, genText)), Address: draw(t, genText), Suffrage: raft.Suffrage(draw(t, rapid.Byte()))}
		})))}
	})
	genEntry = rapid.Custom(func(t *rapid.T) raft.Entry {
		e := raft.Entry{Term: draw(t, genUint), Index: draw(t, genUint), Type: raft.EntryType(draw(t, rapid.ByteRange(1, 3)))}
		if e.Type == raft.EntryConfig {
			e.Config = draw(t, genOptional(genConfig))
		} else {
			e.Data = draw(t, genBytes)
		}
		return e
	})
)

var genRaft = rapid.Custom(func(t *rapid.T) raft.Message {
	m := raft.Message{Type: raft.MessageType(draw(t, rapid.Byte())), From: raft.ID(draw(t, genText)), To: raft.ID(draw(t, genText)), Term: draw(t, genUint),
		LastIndex: draw(t, genUint), LastTerm: draw(t, genUint), Transfer: draw(t, genBool), PrevIndex: draw(t, genUint), PrevTerm: draw(t, genUint),
		Commit: draw(t, genUint), SentAt: genSeconds(t), Round: draw(t, genUint), Reject: draw(t, genBool), Match: draw(t, genUint),
		HintIndex: draw(t, genUint), HintTerm: draw(t, genUint), ReadID: draw(t, genUint), Index: draw(t, genUint),
		Lease: draw(t, genBool), Clock: genSeconds(t), Sure: genSeconds(t), Cluster: draw(t, genText),
		ToAddress: draw(t, genText), Level: uint8(draw(t, genUint)), Stateless: draw(t, rapid.Bool())}
	if entries := draw(t, genList(genEntry)); len(entries) > 0 {
		m.Entries = entries
	}
	if draw(t, genBool) {
		m.Snapshot = &raft.SnapshotMeta{Index: draw(t, genUint), Term: draw(t, genUint), Config: draw(t, genConfig), ConfigIndex: draw(t, genUint)}
		m.Cursor, m.Chunk, m.Next, m.Done = draw(t, genBytes), draw(t, genBytes), draw(t, genBytes), draw(t, genBool)
	}
	return m
})

var (
	genAddrPort = rapid.Custom(func(t *rapid.T) netip.AddrPort {
		port := draw(t, rapid.Uint16())
		switch draw(t, rapid.IntRange(0, 2)) {
		case 0:
			return netip.AddrPort{}
		case 1:
			return netip.AddrPortFrom(netip.AddrFrom4([4]byte(draw(t, rapid.SliceOfN(rapid.Byte(), 4, 4)))), port)
		}
		return netip.AddrPortFrom(netip.AddrFrom16([16]byte(draw(t, rapid.SliceOfN(rapid.Byte(), 16, 16)))), port)
	})
	genUpdate = rapid.Custom(func(t *rapid.T) *swim.Update {
		return &swim.Update{State: swim.State(draw(t, rapid.Byte())), Name: draw(t, genText), ID: draw(t, genText), Addr: draw(t, genAddrPort),
			Incarnation: draw(t, genUint), From: draw(t, genText), Prune: draw(t, genBool), Age: genSeconds(t), Tags: draw(t, genMeta)}
	})
	genUpdates   = genFew(genUpdate)
	genUserEvent = rapid.Custom(func(t *rapid.T) swim.UserEvent {
		return swim.UserEvent{LTime: draw(t, genUint), Name: draw(t, genText), Payload: draw(t, genBytes), Coalesce: draw(t, genBool),
			From: draw(t, genText), Number: draw(t, rapid.Uint32()), Prev: draw(t, genUint), Age: genSeconds(t)}
	})
	genQueryCast = rapid.Custom(func(t *rapid.T) swim.QueryCast {
		c := swim.QueryCast{ID: swim.QueryID{From: draw(t, genText), LTime: draw(t, genUint), Number: draw(t, rapid.Uint32())}, Addr: draw(t, genAddrPort)}
		c.Query = swim.Query{Name: draw(t, genText), Payload: draw(t, genBytes), Nodes: draw(t, genStrings), Tags: draw(t, genMeta), Ack: draw(t, genBool),
			Relay: draw(t, rapid.Int()), Timeout: genSeconds(t)}
		return c
	})
	genReply = rapid.Custom(func(t *rapid.T) swim.Answer {
		return swim.Answer{LTime: draw(t, genUint), Number: draw(t, rapid.Uint32()), Ack: draw(t, genBool), Payload: draw(t, genBytes)}
	})
)

// genFew draws lists whose empty ones are nil.
func genFew[T any](g *rapid.Generator[T]) *rapid.Generator[[]T] {
	return rapid.Map(genList(g), func(list []T) []T {
		if len(list) == 0 {
			return nil
		}
		return list
	})
}

var genPacket = rapid.Custom(func(t *rapid.T) swim.Packet {
	return swim.Packet{Pool: draw(t, genUint), Updates: draw(t, genUpdates), Message: swim.Message{Type: swim.MessageType(draw(t, rapid.Byte())), Seq: draw(t, genUint),
		Target: draw(t, genText), Addr: draw(t, genAddrPort), From: draw(t, genText), Join: draw(t, genBool), Refused: draw(t, genBool), TargetID: draw(t, genText), Members: draw(t, genUpdates),
		Digest: swim.Digest{Members: draw(t, genUint), Events: draw(t, genUint), EventsFrom: draw(t, genUint)}, Buckets: draw(t, genFew(genUint)),
		Answer: draw(t, genOptional(genReply)), Coordinate: draw(t, genBytes)},
		Clocks: swim.Clocks{Event: draw(t, genUint), Query: draw(t, genUint)}, Events: draw(t, genFew(genUserEvent)), Queries: draw(t, genFew(genQueryCast))}
})
