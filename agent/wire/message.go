package wire

import (
	"encoding/binary"
	"errors"
	"slices"
	"time"

	"concord/catalog"
	"concord/internal/msgpack"
	"concord/internal/msgpack/codec"
)

// AppendRequest appends an encoded request to dst.
func AppendRequest(dst []byte, q *Request) []byte {
	dst = slices.Grow(dst, 192+len(q.Command))
	fields := 7
	if q.Token != "" {
		fields = 8
	}
	if q.Prepared != "" {
		fields = 9
	}
	if q.Agent != "" {
		fields = 10
	}
	if q.Trace {
		fields = 11
	}
	if q.Seen != 0 {
		fields = 13
	}
	if q.Until != 0 {
		fields = 14
	}
	if q.Cluster != "" {
		fields = 15
	}
	asked := q
	if q.Write.HasID() {
		fields, asked = 16, &Request{}
	}
	if q.Origin != (Origin{}) {
		fields = 17
	}
	if len(q.Canceled) > 0 {
		fields = 18
	}
	p := msgpack.AppendArray(append(dst, Version), fields)
	p = msgpack.AppendUint(p, q.ID)
	p = msgpack.AppendUint(p, uint64(q.Hops))
	p = msgpack.AppendInt(p, int64(q.Timeout))
	p = msgpack.AppendBytes(p, asked.Command)
	p = codec.AppendOptional(p, q.Read, appendRead)
	p = appendProcedure(p, asked.Procedure)
	p = msgpack.AppendString(p, q.Datacenter)
	return appendAdded(p, q, fields, asked.Until)
}

// appendAdded appends the fields that a request leaves out if they and all later ones are empty.
func appendAdded(p []byte, q *Request, fields int, until time.Duration) []byte {
	if fields > 7 {
		p = msgpack.AppendString(p, q.Token)
	}
	if fields > 8 {
		p = msgpack.AppendString(p, q.Prepared)
	}
	if fields > 9 {
		p = msgpack.AppendString(p, q.Agent)
	}
	if fields > 10 {
		p = msgpack.AppendBool(p, q.Trace)
	}
	if fields > 11 {
		p = msgpack.AppendInt(msgpack.AppendUint(p, q.Seen), int64(q.Wait))
	}
	if fields > 13 {
		p = msgpack.AppendInt(p, int64(until))
	}
	if fields > 14 {
		p = msgpack.AppendString(p, q.Cluster)
	}
	if fields > 15 {
		p = appendWrite(p, q)
	}
	if fields > 16 {
		p = appendOrigin(p, &q.Origin)
	}
	if fields > 17 {
		p = appendCanceled(p, q.Canceled)
	}
	return p
}

// appendCanceled writes the IDs as one string, so that a release which skips them has little to do.
func appendCanceled(p []byte, ids []uint64) []byte {
	packed := make([]byte, 0, 8*len(ids))
	for _, id := range ids {
		packed = binary.BigEndian.AppendUint64(packed, id)
	}
	return msgpack.AppendBytes(p, packed)
}

func readCanceled(r *reader) (ids []uint64) {
	packed := r.Bytes()
	if len(packed)%8 != 0 || len(packed) > 8*MaxCanceled {
		r.Fail("a malformed list of canceled requests")
		return nil
	}
	for id := range slices.Chunk(packed, 8) {
		ids = append(ids, binary.BigEndian.Uint64(id))
	}
	return ids
}

// DecodeRequest decodes what AppendRequest wrote. The command aliases p.
func DecodeRequest(p []byte) (Request, error) {
	r := codec.Begin(p)
	more := r.Fields(6)
	q := Request{ID: r.Uint(), Hops: r.Small(), Timeout: time.Duration(r.Int()), Command: r.Bytes(),
		Read: codec.ReadOptional(r, readRead)}
	if !r.Nil() {
		q.Procedure = readProcedure(r)
	}
	q.Datacenter = codec.Added(r, &more, (*reader).Str)
	q.Token = codec.Added(r, &more, (*reader).Str)
	q.Prepared = codec.Added(r, &more, (*reader).Str)
	q.Agent = codec.Added(r, &more, (*reader).Str)
	q.Trace = codec.Added(r, &more, (*reader).Bool)
	q.Seen = codec.Added(r, &more, (*reader).Uint)
	q.Wait = time.Duration(codec.Added(r, &more, (*reader).Int))
	q.Until = time.Duration(codec.Added(r, &more, (*reader).Int))
	q.Cluster = codec.Added(r, &more, (*reader).Str)
	q.Write = codec.Added(r, &more, func(r *reader) Write { return readWrite(r, &q) })
	q.Origin = codec.Added(r, &more, readOrigin)
	q.Canceled = codec.Added(r, &more, readCanceled)
	r.Skip(more)
	if q.Command != nil && q.Read != nil || q.Procedure != nil && (q.Command != nil || q.Read != nil) {
		r.Fail("a request for several things")
	}
	if err := r.End(); err != nil {
		return Request{}, err
	}
	return q, nil
}

// RequestID is the number of an encoded request, or of the one that a response is for; false if it is neither. It reads
// only the first bytes. Every version must begin with these, so that a release can refuse what it cannot decode.
func RequestID(p []byte) (uint64, bool) {
	r := reader{Reader: msgpack.Reader{P: p}}
	r.Byte() // the version
	r.Fields(1)
	id := r.Uint()
	return id, r.Err == nil
}

func appendRead(p []byte, q *Read) []byte {
	fields := 4
	if q.Cluster != 0 {
		fields = 5
	}
	if q.FailoverFrom != "" {
		fields = 6
	}
	if q.ForWrite {
		fields = 7
	}
	if q.Pinned {
		fields = 8
	}
	if q.Copy != nil || q.CopyAge != 0 {
		fields = 10
	}
	p = AppendQuery(msgpack.AppendArray(p, fields), q.Query)
	p = msgpack.AppendUint(p, uint64(q.Consistency))
	p = msgpack.AppendUint(p, q.MinIndex)
	p = msgpack.AppendInt(p, int64(q.Wait))
	if fields > 4 {
		p = msgpack.AppendUint(p, q.Cluster)
	}
	if fields > 5 {
		p = msgpack.AppendString(p, q.FailoverFrom)
	}
	if fields > 6 {
		p = msgpack.AppendBool(p, q.ForWrite)
	}
	if fields > 7 {
		p = msgpack.AppendBool(p, q.Pinned)
	}
	if fields > 8 {
		p = msgpack.AppendInt(codec.AppendOptional(p, q.Copy, appendRecord), int64(q.CopyAge))
	}
	return p
}

func readRead(r *reader) *Read {
	more := r.Fields(4)
	q := &Read{Query: readQuery(r), Consistency: readConsistency(r), MinIndex: r.Uint(), Wait: time.Duration(r.Int())}
	q.Cluster = codec.Added(r, &more, func(r *reader) uint64 { return r.Uint() })
	q.FailoverFrom = codec.Added(r, &more, (*reader).Str)
	q.ForWrite = codec.Added(r, &more, (*reader).Bool)
	q.Pinned = codec.Added(r, &more, (*reader).Bool)
	q.Copy = codec.Added(r, &more, func(r *reader) *catalog.ListVersion {
		return codec.ReadOptional(r, readRecord[catalog.ListVersion])
	})
	q.CopyAge = codec.Added(r, &more, readDuration)
	r.Skip(more)
	return q
}

func readConsistency(r *reader) Consistency {
	c := Consistency(r.Small())
	if c > Stale {
		r.Fail("unknown consistency")
	}
	return c
}

// AppendResponse appends an encoded response to dst.
func AppendResponse(dst []byte, s *Response) []byte {
	size := 64 + len(s.Err) + len(s.Leader)
	if s.Answer != nil {
		size += AnswerSize(s.Answer)
	}
	fields := 11
	if len(s.Trace) > 0 {
		fields = 12
	}
	if s.Now != 0 {
		fields = 13
	}
	if s.Took != 0 || s.Final || s.Parked != "" || s.Nonce != nil {
		fields = 17
	}
	if s.Reason != 0 && s.Reason != reasonInText(s.Code, s.Err) {
		fields = 18
	}
	if s.Date != 0 {
		fields = 19
	}
	if s.Position != (Position{}) {
		fields = 20
	}
	if s.Cluster != "" {
		fields = 21
	}
	p := msgpack.AppendArray(append(slices.Grow(dst, size), Version), fields)
	p = msgpack.AppendUint(p, s.ID)
	p = msgpack.AppendUint(p, uint64(s.Code))
	p = msgpack.AppendString(p, s.Err)
	p = msgpack.AppendString(p, s.Leader)
	p = msgpack.AppendUint(p, uint64(s.Consistency))
	p = msgpack.AppendBool(p, s.KnownLeader)
	p = msgpack.AppendUint(p, s.Applied)
	p = msgpack.AppendInt(p, int64(s.LastContact))
	p = codec.AppendOptional(p, s.Result, appendResult)
	p = codec.AppendOptional(p, s.Answer, appendRecord)
	p = codec.AppendOptional(p, s.Reply, appendRecord)
	if fields > 11 {
		p = codec.AppendList(p, s.Trace, appendSpan)
	}
	if fields > 12 {
		p = msgpack.AppendInt(p, int64(s.Now))
	}
	if fields > 13 {
		p = msgpack.AppendBool(msgpack.AppendInt(p, int64(s.Took)), s.Final)
		p = msgpack.AppendBytes(msgpack.AppendString(p, s.Parked), s.Nonce)
	}
	if fields > 17 {
		p = msgpack.AppendUint(p, uint64(s.Reason))
	}
	if fields > 18 {
		p = msgpack.AppendInt(p, int64(s.Date))
	}
	if fields > 19 {
		p = appendPosition(p, s.Position)
	}
	if fields > 20 {
		p = msgpack.AppendString(p, s.Cluster)
	}
	return p
}

// DecodeResponse decodes what AppendResponse wrote. Values of KV entries alias p.
func DecodeResponse(p []byte) (Response, error) {
	r := codec.Begin(p)
	more := r.Fields(11)
	s := Response{ID: r.Uint(), Code: readCode(r), Err: r.Str(), Leader: r.Str(), Consistency: readConsistency(r),
		KnownLeader: r.Bool(), Applied: r.Uint(), LastContact: time.Duration(r.Int()),
		Result: codec.ReadOptional(r, readResult), Answer: codec.ReadOptional(r, readAnswer),
		Reply: codec.ReadOptional(r, readRecord[Reply])}
	s.Trace = codec.Added(r, &more, func(r *reader) []Span { return codec.ReadList(r, leastSpan, readSpan) })
	s.Now = time.Duration(codec.Added(r, &more, (*reader).Int))
	s.Took, s.Final = codec.Added(r, &more, readDuration), codec.Added(r, &more, (*reader).Bool)
	s.Parked, s.Nonce = codec.Added(r, &more, (*reader).Str), codec.Added(r, &more, (*reader).Bytes)
	s.Reason = Reason(codec.Added(r, &more, (*reader).Small))
	s.Date = time.Duration(codec.Added(r, &more, (*reader).Int))
	s.Position = codec.Added(r, &more, readPosition)
	s.Cluster = codec.Added(r, &more, (*reader).Str)
	r.Skip(more)
	if err := r.End(); err != nil {
		return Response{}, err
	}
	return s, nil
}

// readCode reads how a request ended. If only a newer release knows the code, this one does not know whether anything
// changed.
func readCode(r *reader) Code {
	c := Code(r.Small())
	if c > Conflict {
		return Unknown
	}
	return c
}

func appendResult(p []byte, s *catalog.Result) []byte {
	fields := 3
	switch {
	case s.Tree != nil:
		fields = 7
	case s.Record != nil:
		fields = 6
	case s.LockIndex != 0:
		fields = 5
	case s.Txn != nil:
		fields = 4
	}
	p = msgpack.AppendBool(msgpack.AppendArray(p, fields), s.OK)
	p = msgpack.AppendUint(msgpack.AppendString(p, s.Err), s.Index)
	if fields > 3 {
		p = codec.AppendOptional(p, s.Txn, appendRecord)
	}
	if fields > 4 {
		p = msgpack.AppendUint(p, s.LockIndex)
	}
	if fields > 5 {
		p = codec.AppendOptional(p, s.Record, appendRecord)
	}
	if fields > 6 {
		p = codec.AppendOptional(p, s.Tree, appendRecord)
	}
	return p
}

func readResult(r *reader) *catalog.Result {
	more := r.Fields(3)
	s := &catalog.Result{OK: r.Bool(), Err: r.Str(), Index: r.Uint()}
	s.Txn = codec.Added(r, &more, readTxnAnswer)
	s.LockIndex = codec.Added(r, &more, func(r *reader) uint64 { return r.Uint() })
	s.Record = codec.Added(r, &more, func(r *reader) *catalog.Answer { return codec.ReadOptional(r, readAnswer) })
	s.Tree = codec.Added(r, &more, func(r *reader) *catalog.TreeDeletion {
		return codec.ReadOptional(r, readRecord[catalog.TreeDeletion])
	})
	r.Skip(more)
	return s
}

func readTxnAnswer(r *reader) *catalog.TxnAnswer {
	return codec.ReadOptional(r, readRecord[catalog.TxnAnswer])
}

// Failure says why the command that this answers had no effect, if it had none. raced is the error for a command whose
// condition did not hold.
func (s *Response) Failure(raced error) error {
	switch {
	case s.Code != OK:
		return s.AsError()
	case s.Result.Err != "":
		return errors.New(s.Result.Err)
	case !s.Result.OK:
		return raced
	}
	return nil
}
