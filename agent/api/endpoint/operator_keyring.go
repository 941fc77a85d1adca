package endpoint

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"concord/gossip"
)

// keyrings has the keyrings of the gossip pools.
type keyrings interface {
	// Keyring runs a key operation in the gossip pools. The response for each pool has its errors. After a change,
	// a datacenter that has left has a response without nodes.
	Keyring(ctx context.Context, req KeyringRequest) ([]KeyringResponse, error)
}

// KeyringRequest is an operation of /v1/operator/keyring.
type KeyringRequest struct {
	gossip.KeyRequest
	LocalOnly bool // neither the WAN pool nor other datacenters
}

// KeyringResponse is an element of the response to a KeyringRequest: a gossip pool.
type KeyringResponse struct {
	WAN         bool
	Datacenter  string
	Segment     string
	Messages    map[string]string `json:",omitempty"`
	Keys        map[string]int
	PrimaryKeys map[string]int
	NumNodes    int
	Error       string `json:",omitempty"`
}

func (r *KeyringResponse) pool() string {
	switch {
	case r.WAN:
		return "WAN"
	case r.Segment != "":
		return r.Datacenter + " (LAN) [" + r.Segment + "]"
	}
	return r.Datacenter + " (LAN)"
}

// maxKeyringBody bounds the body of a request in bytes.
const maxKeyringBody = 4 << 10

// maxRelay is the highest relay factor.
const maxRelay = 5

func installKey(q *request) (any, error) { return nil, q.changeKeys(gossip.InstallKey) }
func useKey(q *request) (any, error)     { return nil, q.changeKeys(gossip.UseKey) }
func removeKey(q *request) (any, error)  { return nil, q.changeKeys(gossip.RemoveKey) }

func (q *request) changeKeys(op gossip.KeyOp) error {
	var body struct {
		Key         string
		RelayFactor uint8
		LocalOnly   bool
		unusedToken
	}
	if err := q.decodeAs("Request decode failed", maxKeyringBody, &body); err != nil {
		return err
	}
	responses, err := q.keyring(KeyringRequest{LocalOnly: body.LocalOnly,
		KeyRequest: gossip.KeyRequest{Op: op, Key: body.Key, Relay: int(body.RelayFactor)}})
	var changed, missed, left []string
	for _, r := range responses {
		switch {
		case r.Error != "":
			missed = append(missed, r.pool())
		case r.NumNodes == 0 && !r.WAN && r.Segment == "":
			missed, left = append(missed, r.pool()), append(left, r.Datacenter)
		default:
			changed = append(changed, r.pool())
		}
	}
	if len(left) > 0 {
		q.addHeader(MissedHeader, strings.Join(left, ", "))
	}
	if err != nil && len(changed) > 0 { // an error alone reads as if nothing had happened
		return fmt.Errorf("%wThe key was %s in: %s. These have missed the change, or a part of it: %s. Repeat the command "+
			"when they can take part. If a datacenter returns only after the rotation, run 'doctor' at one of its servers",
			err, keyChanges[op], strings.Join(changed, ", "), strings.Join(missed, ", "))
	}
	return err
}

// MissedHeader lists the datacenters that have missed a change of keys because all their servers have left. That is no
// error.
const MissedHeader = "X-Concord-Missed-Datacenters"

// keyChanges say what an operation does to its key.
var keyChanges = map[gossip.KeyOp]string{gossip.InstallKey: "installed", gossip.UseKey: "made the primary key",
	gossip.RemoveKey: "removed"}

func listKeys(q *request) (any, error) {
	return q.keyring(KeyringRequest{KeyRequest: gossip.KeyRequest{Op: gossip.ListKeys}})
}

func (q *request) keyring(req KeyringRequest) ([]KeyringResponse, error) {
	req, err := q.keyringRequest(req)
	if err != nil {
		return nil, err
	}
	responses, err := q.agent().Keyring(q.ctx(), req)
	if err == nil {
		err = keyringErrors(responses)
	}
	return responses, err
}

// keyringRequest adds the parameters, which override the body.
func (q *request) keyringRequest(req KeyringRequest) (_ KeyringRequest, err error) {
	if v := q.Params.Get("relay-factor"); v != "" {
		if req.Relay, err = strconv.Atoi(v); err != nil {
			return req, BadRequest("Error parsing relay factor: %v", err)
		}
	}
	if req.Relay < 0 || req.Relay > maxRelay {
		return req, BadRequest("Invalid relay-factor: Relay factor must be in range: [0, %d]", maxRelay)
	}
	if v := q.Params.Get("local-only"); v != "" {
		if req.LocalOnly, err = strconv.ParseBool(v); err != nil {
			return req, BadRequest("Error parsing local-only: %v", err)
		}
	}
	if req.LocalOnly && req.Op != gossip.ListKeys {
		return req, BadRequest("Invalid use of local-only: local-only can only be set for list requests")
	}
	return req, nil
}

// keyringErrors has the errors of all pools, with the members' messages; nil if there are none.
func keyringErrors(responses []KeyringResponse) error {
	var lines []string
	for _, r := range responses {
		if r.Error == "" {
			continue
		}
		lines = append(lines, fmt.Sprintf("%s error: %s", r.pool(), r.Error))
		for _, node := range slices.Sorted(maps.Keys(r.Messages)) {
			lines = append(lines, fmt.Sprintf("%s: %s", node, r.Messages[node]))
		}
	}
	if len(lines) == 0 {
		return nil
	}
	return occurred(lines)
}

// occurred lists errors as Consul does.
func occurred(lines []string) error {
	count := "1 error"
	if len(lines) > 1 {
		count = fmt.Sprintf("%d errors", len(lines))
	}
	return fmt.Errorf("%s occurred:\n\t* %s\n\n", count, strings.Join(lines, "\n\t* "))
}
