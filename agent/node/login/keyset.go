package login

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/url"
	"slices"

	"github.com/coreos/go-oidc/v3/oidc"
	"github.com/go-jose/go-jose/v4"
)

// remoteKeys is the key set that a provider publishes at an address. It changes the client, with which an oidc.Provider
// fetches the same set.
func remoteKeys(ctx context.Context, c *http.Client, address string) *oidc.RemoteKeySet {
	if at, err := url.Parse(address); err == nil { // otherwise each fetch reports that error
		c.Transport = readableKeys{c.Transport, at.String()}
	}
	return oidc.NewRemoteKeySet(oidc.ClientContext(ctx, c), address)
}

// readableKeys drops the malformed keys from the key set at a URL, as section 5 of RFC 7517 asks. Package oidc would
// refuse the whole set. A set without a readable key stays as it is, so that the error names its fault.
type readableKeys struct {
	under http.RoundTripper
	url   string
}

func (t readableKeys) RoundTrip(r *http.Request) (*http.Response, error) {
	resp, err := t.under.RoundTrip(r)
	for r.Response != nil { // a redirect has led here
		r = r.Response.Request
	}
	if err != nil || r.URL.String() != t.url {
		return resp, err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		return nil, err
	}
	var set struct {
		Keys []json.RawMessage `json:"keys"`
	}
	if json.Unmarshal(body, &set) == nil {
		set.Keys = slices.DeleteFunc(set.Keys, func(key json.RawMessage) bool {
			return new(jose.JSONWebKey).UnmarshalJSON(key) != nil
		})
		if len(set.Keys) > 0 {
			body, err = json.Marshal(set)
		}
	}
	resp.Body, resp.ContentLength = io.NopCloser(bytes.NewReader(body)), int64(len(body))
	return resp, err
}
