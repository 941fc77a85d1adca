package sim

import (
	"fmt"
	"reflect"
	"strings"

	"concord/agent/wire"
	"concord/catalog"
	lin "concord/linearizability"
	"concord/sim/trace"
	"concord/sim/trace/rafttrace"
	"concord/sim/trace/swimtrace"
	"concord/transport"
)

// describeEnvelope decodes a message for the trace.
func describeEnvelope(e *transport.Envelope) trace.Detail {
	switch {
	case e.Class == transport.Raft:
		if m, err := wire.DecodeRaft(e.Payload); err == nil {
			return rafttrace.Message(&m)
		}
	case e.Class == transport.RPC && e.Payload[0] == answerMark:
		if r, err := wire.DecodeResponse(e.Payload[1:]); err == nil {
			return describeResponse(&r)
		}
	case e.Class == transport.RPC:
		if r, err := wire.DecodeRequest(e.Payload[1:]); err == nil {
			return describeRequest(&r)
		}
	default:
		if p, err := wire.DecodePacket(e.Payload); err == nil {
			return swimtrace.Packet(&p)
		}
		return trace.Detail{Type: "Gossip", Text: "encrypted", Idle: true}
	}
	return trace.Detail{Type: "Malformed"}
}

func describeRequest(r *wire.Request) trace.Detail {
	d := trace.Detail{Type: "Request", Text: "outcome of a write"}
	switch cmd, err := wire.DecodeCommand(r.Command); {
	case r.Read != nil:
		d.Text = typeName(r.Read.Query)
	case r.Procedure != nil:
		d.Text = typeName(r.Procedure)
	case err == nil:
		if g, ok := cmd.(*catalog.Guarded); ok {
			cmd = g.Command
		}
		d.Text = typeName(cmd)
	}
	return d
}

func describeResponse(r *wire.Response) trace.Detail {
	d := trace.Detail{Type: "Response", Text: "ok"}
	switch {
	case r.Code != wire.OK:
		d.Text = strings.TrimSpace("failed " + r.Err)
	case r.Result != nil:
		d.Text, d.First, d.Last = fmt.Sprintf("written at %d", r.Result.Index), r.Result.Index, r.Result.Index
	case r.Answer != nil:
		d.Text = fmt.Sprintf("read at %d", r.Applied)
	}
	return d
}

func typeName(v any) string { return reflect.Indirect(reflect.ValueOf(v)).Type().Name() }

func describeOperation(op *lin.Op) string {
	call := strings.TrimSpace(fmt.Sprintf("%v %s %s", op.Kind, op.Key, op.Value))
	switch {
	case op.Outcome == 0:
		return fmt.Sprintf("client %d calls %s", op.Client, call)
	case op.Outcome != lin.Done:
		return fmt.Sprintf("client %d: %s: %v", op.Client, call, op.Outcome)
	case op.Kind.Reads():
		return fmt.Sprintf("client %d: %s at index %d = %v", op.Client, call, op.Index, op.Got)
	}
	return fmt.Sprintf("client %d: %s at index %d", op.Client, call, op.Index)
}
