// Package routecalls has a request for each variant of each route of the HTTP API, and the records that they expect.
// Package agenttest checks that no route is missing, and the permissions of each. The tests of upgrades send the same
// requests between releases.
package routecalls

import (
	"cmp"
	"encoding/json"
	"maps"
	"os"
	"slices"
	"strings"
	"time"
)

// Call is one way through a route. In the test of permissions, tokens have theirs for the names that begin with "in",
// and for the agents. Other records have names that begin with "out-": no response may show them, or fail because of
// them.
type Call struct {
	Request string // "METHOD PATH" or "METHOD PATH BODY"; $NAME stands for one of Values
	// Only are the permissions of this way, out of those that docs/api.md names for the route; empty: all of them.
	Only string
	// Shows is a part of the response. With a permission less, a response that is not a refusal must lack it.
	Shows string
	// Before is a request that the manager makes first. $id, $secret and $response are from its response.
	Before string
	At     string // "server" or "secondary"; empty: the agent that the test is about
	Status int    // 0: 200. Others are for requests that this small cluster cannot carry out once they are permitted.

	AllNames bool // the permissions are needed for all names
	Awaits   bool // what it shows arrives in the background
	Endless  bool // the response is a stream, so only its status counts

	Read *Read // One call of each GET route has it.
}

// Read has the cases of a GET route for the tests that have records of their own.
type Read struct {
	// For the test that all callers get the same response:
	Streams bool // A stream can follow it.
	Varies  bool // No two responses are equal, so only their statuses are compared.
	// RPC is the method of Consul's agents, if there is one. Arg is its argument for the name in the path.
	RPC, Arg string
	// Reply is the path within the reply to what the route has as its body. Empty: the whole reply.
	Reply string

	// Costly are the forms that touch as much as they can, for the test of costs. Growth has each form that reads other
	// records, for the test of growth. Both list paths after /v1/, where "=" is the path of the call itself.
	Costly, Growth string
	CostlyStatus   int // 0: 200
}

const same = "="

// OtherForm is a Reply from which Consul's agent computes the body. Only errors and metadata are compared.
const OtherForm = "?"

// Reads returns the calls that have a Read.
func Reads() []Call {
	return slices.DeleteFunc(slices.Clone(All), func(c Call) bool { return c.Read == nil })
}

// Requests returns a request for each path in a list of c.Read.
func (c Call) Requests(paths string) (all []string) {
	for _, path := range strings.Fields(paths) {
		if path == same {
			all = append(all, c.Request)
		} else {
			all = append(all, "GET /v1/"+path)
		}
	}
	return all
}

// Values are those of $NAME in requests. The test sets $agent, $gossip, $domain, $invitation and
// $lastChange, which is the index of the newest change that can be undone.
type Values map[string]string

// Keep takes $id, $secret, $response and the $copy of the last restore from the response to a request that has succeeded.
func (v Values) Keep(response string) {
	var record struct {
		ID, AccessorID, SecretID string
		Copies                   []struct{ Index json.Number }
	}
	_ = json.Unmarshal([]byte(response), &record) // other responses have no such fields
	maps.Copy(v, Values{"id": cmp.Or(record.AccessorID, record.ID), "secret": record.SecretID, "response": response})
	if n := len(record.Copies); n > 0 {
		v["copy"] = record.Copies[n-1].Index.String()
	}
}

// Expand replaces each $NAME. Names without a value stay in the text, and are returned.
func (v Values) Expand(text string) (expanded string, missing []string) {
	expanded = os.Expand(text, func(name string) string {
		if name == "now" {
			return time.Now().UTC().Format(time.RFC3339Nano)
		}
		if v[name] == "" {
			missing = append(missing, name)
			return "${" + name + "}"
		}
		return v[name]
	})
	return expanded, missing
}

// Split takes a request apart.
func Split(request string) (method, path, body string) {
	method, rest, _ := strings.Cut(request, " ")
	path, body, _ = strings.Cut(rest, " ")
	return method, path, body
}
