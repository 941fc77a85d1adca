package lab

import (
	"maps"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/protocol"
)

// loneKeys has all keys on one node. It stores each key under the name that rename gives.
type loneKeys struct {
	env    *protocol.Env
	rename func(key string) string
	Values map[string]string
}

func (n *loneKeys) OnMessage(protocol.Addr, []byte) {}
func (n *loneKeys) OnTimer()                        {}

func (n *loneKeys) OnRequest(c *protocol.Call) {
	a, _ := protocol.ParseAccess(c.Request)
	a.Key = n.rename(a.Key)
	before := maps.Clone(n.Values)
	response := a.Apply(n.Values)
	if !maps.Equal(before, n.Values) {
		n.env.Save(n)
	}
	c.Respond(response)
}

func loneKeysSystem(rename func(string) string) *System {
	s := Protocol(func(env *protocol.Env) (protocol.Node, error) {
		n := &loneKeys{env: env, rename: rename, Values: map[string]string{}}
		return n, env.Load(n)
	}, Keys(3))
	s.Nodes = 1
	return s
}

func TestKeysAreIndependent(t *testing.T) {
	t.Parallel()
	Test(t, loneKeysSystem(strings.NewReplacer().Replace))
}

func TestEachKeyIsChecked(t *testing.T) {
	t.Parallel()
	run := firstFailure(t, loneKeysSystem(strings.NewReplacer("k2", "k1").Replace)).Shrink()
	require.Equal(t, "linearizability", run.Violation.Property)
	require.Regexp(t, `no order has room for client \d+ read k[12] → \d+`, run.Violation.Error())
	var page strings.Builder
	require.NoError(t, run.WriteHTML(&page, ""))
	require.Regexp(t, `key k[12]`, page.String())
}
