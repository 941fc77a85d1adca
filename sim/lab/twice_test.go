package lab

import (
	"bytes"
	"encoding/gob"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/protocol"
)

// noisy does something more at each timer.
type noisy struct {
	*vr
	noise func(*protocol.Env)
}

func (n noisy) OnTimer() {
	n.noise(n.env)
	n.vr.OnTimer()
}

func noisySystem(noise func(*protocol.Env)) *System {
	return Protocol(func(env *protocol.Env) (protocol.Node, error) {
		n, err := startVR("")(env)
		return noisy{n.(*vr), noise}, err
	}, Register)
}

var peerSet = map[protocol.Addr]bool{"a": true, "b": true, "c": true}

func TestNondeterminismIsFound(t *testing.T) {
	t.Parallel()
	for want, noise := range map[string]func(*protocol.Env){
		`in one . sends noise to . at .*, and in the other . sends noise to . at`: func(env *protocol.Env) {
			for peer := range peerSet {
				env.Send(peer, []byte("noise"))
			}
		},
		`in one . sends \d+ to b`: func(env *protocol.Env) { env.Send("b", fmt.Append(nil, rand.Uint64())) },
	} {
		small := firstFailure(t, noisySystem(noise)).Shrink()
		require.Regexp(t, "^determinism: two runs of the seed differ: "+want, small.Violation.Error())
		require.NoError(t, small.WriteHTML(new(bytes.Buffer), ""))
	}
}

func TestTheOrderOfAnEncodedMapIsHarmless(t *testing.T) {
	t.Parallel()
	statsOf(t, noisySystem(func(env *protocol.Env) {
		var message bytes.Buffer
		require.NoError(t, gob.NewEncoder(&message).Encode(peerSet))
		env.Send("b", message.Bytes())
	}), 2*twiceEvery)
}
