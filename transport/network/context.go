package network

import "context"

type contextKey struct{}

// NewContext returns a context that carries n. It passes a network to code that is set up before its host is known,
// such as the handler of a watch.
func NewContext(ctx context.Context, n Network) context.Context {
	return context.WithValue(ctx, contextKey{}, n)
}

// FromContext returns the network given to NewContext, or nil.
func FromContext(ctx context.Context) Network {
	n, _ := ctx.Value(contextKey{}).(Network)
	return n
}
