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

func TestTheStatusSaysWhenALeaderEndsTheRollback(t *testing.T) {
	t.Parallel()
	a := &agent{answers: map[string]string{"GET " + upgradePath: `{"Phase":"upgrading","Format":"concord.5",
		"RollbackTo":"concord.5","Target":"concord.8","Servers":[{"Name":"a","Release":"concord.8","Version":"1.22.0+concord.8"},
		{"Name":"b","Release":"concord.7","Version":"1.22.0+concord.7"}]}`}}
	_, out, _ := run(t, a, "", "operator", "upgrade", "status")
	require.Regexp(t, `concord.6, until a server of concord.8 leads\nNext step: +upgrade b to concord.8\n`, out)
}
