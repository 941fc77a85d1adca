package wire

import "concord/catalog/userevent"

// AppendEvent appends an encoded user event of a datacenter to dst. It is the payload of a gossip event, which has the
// Lamport time.
func AppendEvent(dst []byte, e *userevent.Event) []byte { return appendMessage(dst, e) }

// DecodeEvent decodes what AppendEvent wrote. The payload aliases data.
func DecodeEvent(data []byte) (userevent.Event, error) { return decodeMessage[userevent.Event](data) }
