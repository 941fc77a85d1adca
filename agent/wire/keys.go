package wire

import "concord/internal/field"

// KeyringRequest asks another datacenter for a key operation.
type KeyringRequest struct {
	Op    uint8 // a gossip.KeyOp
	Key   string
	Relay int64
}

// KeyringAnswer is the result of a KeyringRequest.
type KeyringAnswer struct {
	Messages          map[string]string
	Nodes, Resp, Errs int64
	Keys, PrimaryKeys map[string]int64
	Err               string
}

func (q *KeyringRequest) Fields(c *field.Coder) {
	c.Uint8(&q.Op)
	c.String(&q.Key)
	c.Int64(&q.Relay)
}

// AppendKeyringRequest appends an encoded request to dst.
func AppendKeyringRequest(dst []byte, q *KeyringRequest) []byte { return appendMessage(dst, q) }

// DecodeKeyringRequest decodes what AppendKeyringRequest wrote.
func DecodeKeyringRequest(data []byte) (KeyringRequest, error) {
	return decodeMessage[KeyringRequest](data)
}

func (a *KeyringAnswer) Fields(c *field.Coder) {
	c.StringMap(&a.Messages)
	c.Int64(&a.Nodes)
	c.Int64(&a.Resp)
	c.Int64(&a.Errs)
	field.Map(c, &a.Keys, (*field.Coder).Int64)
	field.Map(c, &a.PrimaryKeys, (*field.Coder).Int64)
	c.String(&a.Err)
}

// AppendKeyringAnswer appends an encoded answer to dst.
func AppendKeyringAnswer(dst []byte, a *KeyringAnswer) []byte { return appendMessage(dst, a) }

// DecodeKeyringAnswer decodes what AppendKeyringAnswer wrote.
func DecodeKeyringAnswer(data []byte) (KeyringAnswer, error) {
	return decodeMessage[KeyringAnswer](data)
}
