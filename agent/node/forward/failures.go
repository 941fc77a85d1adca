package forward

import "concord/agent/wire"

// Unknown is the response to a write that may have taken effect, or may still do so.
func Unknown(why string) *wire.Response {
	return &wire.Response{Code: wire.Unknown, Err: why + "; the write may still take effect"}
}

// LeadershipLost is the response to a command whose leader has stepped down. The next leader may still commit it.
func LeadershipLost() *wire.Response {
	return &wire.Response{Code: wire.Unknown, Err: "leadership lost while committing log"}
}

// NoLeader is the response to a request that has found no leader.
func NoLeader() *wire.Response {
	return &wire.Response{Code: wire.NoLeader, Reason: wire.ReasonNoLeader, Err: "No cluster leader"}
}

// EmptyRequest is the response to a request that asks for nothing.
func EmptyRequest() *wire.Response {
	return &wire.Response{Code: wire.Refused, Reason: wire.ReasonEmptyRequest, Err: wire.NothingAsked}
}

func noPath() *wire.Response {
	return &wire.Response{Code: wire.NoPath, Reason: wire.ReasonNoPath, Err: "No path to datacenter"}
}

// noResponse is the failure of an attempt whose target has been silent for too long.
func noResponse(c *Call) *wire.Response {
	why := "no response from " + string(c.attempt.target) + " in time"
	if c.Req.Writes() {
		return Unknown(why)
	}
	return &wire.Response{Code: wire.Failed, Err: why}
}

// asLate marks a failure as that of one attempt, which the first agent may repeat.
func asLate(resp *wire.Response) *wire.Response {
	resp.Code = wire.Late
	return resp
}
