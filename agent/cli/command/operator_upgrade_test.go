package command

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestUpgradeOfALargePool(t *testing.T) {
	t.Parallel()
	clients := `"Clients":[` + strings.Repeat(`{"Name":"c","Status":"alive","Release":"concord.3"},`, 25) +
		`{"Name":"d","Status":"failed","Release":"Consul","Version":"1.8.7"}]`
	a := &agent{answers: map[string]string{
		"GET " + upgradePath: `{"Datacenter":"dc1","Phase":"unknown","Servers":[{"Name":"s","Status":"unknown"}],` +
			clients + `}`,
		"POST " + upgradePath + "/finish": `{"Format":"concord.4","Target":"concord.4","FormerFormat":"concord.3",` +
			clients + `}`}}
	_, out, _ := run(t, a, "", "operator", "upgrade", "status")
	require.Contains(t, out, `Node  Type    Status   Release
s     server  unknown  unknown
(1)   client  failed   Consul 1.8.7
(25)  client  alive    concord.3
`)
	require.Regexp(t, `Data format: +unknown\nRollback: +unknown\n.*have not formed a cluster yet`, out)
	_, out, _ = run(t, a, "", "operator", "upgrade", "finish")
	require.Contains(t, out, "c, c and 5 more.")
}
