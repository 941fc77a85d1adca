package login

import (
	"context"
	"errors"

	"concord/agent/node"
	"concord/agent/wire"
	"concord/catalog"
	"concord/transport/network"
)

// Check carries out a task of a server.
func (v *Verifier) Check(ctx context.Context, t node.ProofTask) *node.ProofDone {
	ctx = network.NewContext(ctx, v.Network)
	done := &node.ProofDone{Number: t.Number}
	var err error
	switch {
	case t.Proof == nil:
		done.Response, err = &wire.Response{Reply: &wire.Reply{}}, reach(ctx, t.Method)
	case t.URL:
		done.Response = &wire.Response{Reply: &wire.Reply{}}
		done.Response.Reply.URL, err = v.AuthURL(ctx, t.Method, t.Proof)
	default:
		done.Login, err = v.Login(ctx, t.Method, t.Rules, t.Proof)
	}
	if err != nil {
		done.Response = &wire.Response{Code: codeOf(err), Err: err.Error()}
	}
	return done
}

func codeOf(err error) wire.Code {
	var denied *catalog.Denied
	switch {
	case errors.Is(err, ErrBusy):
		return wire.Busy
	case errors.As(err, &denied):
		return wire.Denied
	}
	return wire.Refused
}
