package conformance

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/test/testcluster"
)

// record is something that clients write and read back. {ID} stands for that field of the answer to the write.
type record struct {
	Write, Read string
	Again       string // the request that changes it; empty: Write
	Body        json.RawMessage
}

// fullServer starts a server and writes testdata/records.json: a record of each kind, with values in nearly all fields.
func fullServer(t *testing.T) (*testcluster.Agent, []record) {
	a := testcluster.NewAgent(t, "server", map[string]any{"server": true, "bootstrap_expect": 1, "primary_datacenter": "dc1",
		"peering": map[string]any{"enabled": true}, "encrypt": "pUqJrVyVRj5jsiYEkM/tFQYfWyJIv4s3XkvDwy7Cu5s=",
		"acl": map[string]any{"enabled": true, "default_policy": "deny",
			"tokens": map[string]any{"initial_management": management, "default": management}}})
	a.Start()
	a.WaitForLeader()
	testcluster.Eventually(t, "the certificate authority", func() string {
		status, _, text, err := a.Try("GET", "/v1/connect/ca/configuration", nil)
		if status == http.StatusOK {
			return ""
		}
		return fmt.Sprint(string(text), err)
	})
	text, err := os.ReadFile("testdata/records.json")
	require.NoError(t, err)
	var records []record
	require.NoError(t, json.Unmarshal(text, &records))
	for i := range records {
		r := &records[i]
		method, path, _ := strings.Cut(r.Write, " ")
		var ids map[string]any
		if json.Unmarshal(a.Must(method, path, r.Body), &ids) == nil { // else the answer is true
			for _, name := range []string{"AccessorID", "ID"} {
				id, _ := ids[name].(string)
				r.Read, r.Again = strings.Replace(r.Read, "{"+name+"}", id, 1), strings.Replace(r.Again, "{"+name+"}", id, 1)
			}
		}
		if r.Again == "" {
			r.Again = r.Write
		}
	}
	return a, records
}
