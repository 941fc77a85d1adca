package agenttest

import (
	"time"

	"github.com/stretchr/testify/assert"

	"concord/agent/test/memnet"
)

// requestFault is what goes wrong with a generated request.
type requestFault struct {
	name   string
	front  frontRole // The search tier tries the other one too.
	secret string    // of the request's token
	// begin starts the fault; nil: only the token is wrong.
	begin func(*stage) (end func())
	// lasts bounds the fault. It ends sooner if the request and the later write have their responses.
	lasts time.Duration
	// elects tells that the fault causes an election.
	elects bool
}

var (
	noFault = requestFault{name: "no fault", front: atClient, secret: callerSecret}

	wrongTokens = []requestFault{
		{name: "no token", front: atClient},
		{name: "an unknown token", front: atFollower, secret: "unknown"},
		{name: "a token that only reads", front: atClient, secret: readerSecret},
	}

	lostResponse = requestFault{name: "a lost response", front: atClient, secret: callerSecret,
		begin: loseResponses, lasts: 2 * time.Second}

	stepFaults = []requestFault{
		lostResponse,
		{name: "responses lost for longer than rpc_hold_timeout", front: atClient, secret: callerSecret,
			begin: loseResponses, lasts: 20 * time.Second},
		{name: "a revoked token", front: atFollower, secret: callerSecret, begin: revokeCaller},
		{name: "a paused leader", front: atFollower, secret: callerSecret, elects: true,
			begin: func(s *stage) func() { return s.leader.Pause() }, lasts: 5 * time.Second},
		{name: "a leader that is cut off", front: atFollower, secret: callerSecret, elects: true,
			begin: cutLeaderAfterArrival, lasts: 5 * time.Second},
	}
)

// loseResponses lets the front agent's requests arrive. In the end it breaks their connections, because TCP would
// deliver the responses after all.
func loseResponses(s *stage) (end func()) {
	heal := s.w.Net.Add(memnet.Rule{To: s.front.Host, Loss: 1,
		Match: func(p memnet.Packet) bool { return p.From.Port() == 8300 }})
	return func() {
		s.front.Host.ResetConnections()
		heal()
	}
}

// cutLeaderAfterArrival lets the leader receive a request and send its log entry, but not hear that it is committed.
func cutLeaderAfterArrival(s *stage) (end func()) {
	const oneAndAHalfHops = 300 * time.Microsecond
	heal := make(chan func(), 1)
	time.AfterFunc(oneAndAHalfHops, func() { heal <- s.w.Net.Cut(s.leader.Host, nil) })
	return func() { (<-heal)() }
}

func revokeCaller(s *stage) (end func()) {
	r := s.witness.Try("DELETE", "/v1/acl/token/"+callerAccessor, "")
	assert.True(s.w, r.OK(), r.Body)
	s.front.Try("GET", "/v1/kv/none", "") // A follower has applied the deletion before it responds to this.
	return func() {}
}
