package httpapi

// writeBody writes a whole body. If that overflows the buffer of net/http, the connection joins the two writes, because
// the second system call would cost a tenth of the request.
func (x *exchange) writeBody(p []byte) {
	// With TLS or HTTP/2, other goroutines write to the connection, too.
	if c := x.conn; c != nil && len(p) <= pieceSize && x.r.TLS == nil && x.r.ProtoMajor == 1 {
		c.ahead.take(0) // no other goroutine may write from now on
		c.coming = len(p)
		defer func() { c.coming = 0 }()
	}
	_, _ = x.w.Write(p) // who does not read it does not wait for it
}

// Write keeps back a first write that is too short to complete the response, and sends it with the next one.
func (c *conn) Write(p []byte) (int, error) {
	switch b := c.first; {
	case b != nil:
		defer freeBuffer(b)
		c.first = nil
		kept := b.Len()
		b.Write(p)
		n, err := c.write(b.Bytes())
		return max(0, n-kept), err
	case len(p) < c.coming:
		c.coming, c.first = 0, newBuffer()
		return c.first.Write(p)
	case c.coming > 0:
		c.coming = 0
	}
	return c.write(p)
}
