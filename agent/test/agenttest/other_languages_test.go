package agenttest

import (
	"testing"

	"github.com/hashicorp/consul/proto-public/pbconnectca"
	"github.com/stretchr/testify/require"

	"concord/catalog"
)

// Clients in other languages send their own zero values in the fields that only the servers set.
func TestReadOnlyFieldsTakeAnything(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		a := w.Cluster(Spec{Servers: 1, ACL: true, Config: "connect { enabled = true }"}).Servers[0]
		for name, v := range map[string]string{"a": `"0001-01-01T00:00:00"`, "b": `""`, "c": "null", "d": `"text"`} {
			hash := `"Hash": ` + v
			rest := `"Action": "deny", "CreatedAt": ` + v + `, "UpdatedAt": ` + v + `, ` + hash + `}`
			a.Put("/v1/connect/intentions/exact?source=web&destination="+name, `{`+rest)
			legacy := `{"SourceName": "web", "DestinationName": "old-` + name + `", ` + rest
			a.Must("POST", "/v1/connect/intentions", legacy)
			id := get[struct{ ID string }](a, "/v1/connect/intentions/exact?source=web&destination=old-"+name).ID
			a.Put("/v1/connect/intentions/"+id, legacy)
			require.NotContains(w, a.Get("/v1/connect/intentions/"+id), "0001-01-01")
			for _, kind := range []string{"policy", "role", "token"} {
				require.Regexp(w, `"Hash":"[^"]{43}="`, a.Put("/v1/acl/"+kind, `{"Name": "`+name+`", `+hash+`}`))
			}
		}
	})
}

// A root's stored serial number has 64 random bits, which fit neither a signed integer nor a floating-point number.
func TestSerialNumbersOfRootsAreShort(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		a := w.Cluster(Spec{Servers: 1, Config: "connect { enabled = true }\nports { grpc = 8502 }"}).Servers[0]
		a.Put("/v1/agent/service/register", `{"Name": "web", "Port": 80, "Connect": {"SidecarService": {}}}`)
		a.awaitText("/v1/connect/ca/roots", "RootCert", true)
		ca := pbconnectca.NewConnectCAServiceClient(a.GRPC())
		stream, err := ca.WatchRoots(w.Context(), &pbconnectca.WatchRootsRequest{})
		require.NoError(w, err)
		first, err := stream.Recv()
		require.NoError(w, err)
		serial := first.Roots[0].SerialNumber
		require.Less(w, serial, uint64(1<<31))
		for _, path := range []string{"connect/ca/roots", "agent/connect/ca/roots",
			"agent/connect/state/web-sidecar-proxy"} {
			require.Equal(w, serial, get[struct{ Roots []catalog.Root }](a, "/v1/"+path).Roots[0].SerialNumber, path)
		}
	})
}
