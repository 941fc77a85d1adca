package console

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/protocol"
)

func TestChangesOfBeliefAndDeliveriesArePrinted(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	_, err := printing(func(env *protocol.Env) (protocol.Node, error) {
		for _, is := range []protocol.Belief{protocol.Alive, protocol.Suspect, protocol.Failed, protocol.Failed, protocol.Alive} {
			env.Believe("b", is)
		}
		env.Deliver("7")
		return nil, nil
	}, &out)(&protocol.Env{})
	require.NoError(t, err)
	require.Equal(t, "b suspect\nb failed\nb alive\ndelivered 7\n", out.String())
}
