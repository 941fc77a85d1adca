package node

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/catalog"
)

// For its own name, this template asks for no service, and neither does a write.
func TestAPreparedQueryLendsItsTokenToNoWrite(t *testing.T) {
	t.Parallel()
	c := newClusterOf(t, 1, 1, func(cfg *Config) { cfg.ACL = ACLConfig{Enabled: true} })
	token := numberedToken(1, true, managing)
	query := catalog.PreparedQuery{ID: numberedID(2), Name: "geo-", Token: token.SecretID,
		Template: catalog.QueryTemplateOptions{Type: catalog.TemplatePrefix},
		Service:  catalog.ServiceQuery{Service: "${name.suffix}"}}
	for _, cmd := range []catalog.Command{&catalog.WriteToken{Token: token, Create: true}, &catalog.WriteQuery{Query: query}} {
		require.True(t, c.boss().ask(&wire.Request{Trusted: true, Command: wire.AppendCommand(nil, cmd)}).Result.OK)
	}
	for _, req := range []*wire.Request{setKey("k", "v"), {Procedure: &wire.FinishUpgrade{}}} {
		req.Prepared = query.Name
		assert.Equal(t, wire.Denied, c.hosts[1].ask(req).Code)
	}
	require.Empty(t, c.valueOf("k"))
}
