// Package hangup tells whether the client of a request has closed its connection. An HTTP server ends the context of
// such a request, too, but on a busy machine it may need seconds for that.
package hangup

import (
	"context"
	"net"
	"syscall"
)

type key struct{}

// Watch returns the context for the requests that come over a connection.
func Watch(ctx context.Context, c net.Conn) context.Context { return context.WithValue(ctx, key{}, c) }

// Happened asks the system about the connection of a context, if it has one.
func Happened(ctx context.Context) bool {
	c, _ := ctx.Value(key{}).(net.Conn)
	return Of(c)
}

// Of asks the system about a connection.
func Of(c net.Conn) bool {
	socket, ok := c.(syscall.Conn)
	return ok && hungUp(socket)
}
