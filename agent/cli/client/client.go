// Package client talks to an agent's HTTP API for the command line.
package client

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"concord/client"
	"concord/internal/sys/sleep"
)

// Client is a connection to one agent.
type Client struct {
	base           string
	token          string
	user, password string
	http           *http.Client
	query          url.Values      // sent with every request
	plain          bool            // see Plain
	lifetime       context.Context // see Until; nil: unlimited
	seen           *seen           // shared with the copies
}

// seen is what the responses so far have said about ACLs and the names of keys.
type seen struct{ acls, readAll, filtered, escaped atomic.Bool }

// Escaped tells whether the agent has heeded ?escaped. Consul and earlier releases ignore it.
func (c *Client) Escaped() bool { return c.seen.escaped.Load() }

// HasACLs tells whether a response came from an agent with ACLs. One of Consul says so only if they deny
// by default.
func (c *Client) HasACLs() bool { return c.seen.acls.Load() }

// KnowsReadAll tells whether that agent heeds ?read-all. Consul ignores it.
func (c *Client) KnowsReadAll() bool { return c.seen.readAll.Load() }

// Filtered tells whether a response has said that ACLs hide a part of it. None says that to the anonymous token.
func (c *Client) Filtered() bool { return c.seen.filtered.Load() }

func (s *seen) note(h http.Header) {
	if h.Get("X-Concord-ACLs") == "true" {
		s.acls.Store(true)
		s.readAll.Store(true)
	}
	if h.Get("X-Consul-Default-ACL-Policy") == "deny" {
		s.acls.Store(true)
	}
	if h.Get("X-Consul-Results-Filtered-By-ACLs") == "true" {
		s.filtered.Store(true)
	}
	if h.Get("X-Concord-Escaped") == "true" {
		s.escaped.Store(true)
	}
}

// New returns a client of the agent that the options name.
func New(o Options) (*Client, error) {
	o = o.withEnvironment()
	base, dial, err := o.address()
	if err != nil {
		return nil, err
	}
	token, err := o.token()
	if err != nil {
		return nil, err
	}
	secure, err := o.tls()
	if err != nil {
		return nil, err
	}
	// Connections of its own. Each test server that ends closes those of http.DefaultTransport, and must not break
	// requests of this client.
	transport := http.DefaultTransport.(*http.Transport).Clone()
	transport.TLSClientConfig, transport.DialContext = secure, dial
	c := &Client{base: base, token: token, query: url.Values{}, seen: new(seen),
		http: &http.Client{Transport: transport, Timeout: 2 * time.Minute}}
	c.user, c.password, _ = strings.Cut(o.Auth, ":")
	for name, v := range map[string]string{"dc": o.Datacenter, "ns": o.Namespace, "partition": o.Partition} {
		if v != "" {
			c.query.Set(name, v)
		}
	}
	if o.Stale {
		c.query.Set("stale", "")
	}
	return c, nil
}

// Token is the secret that goes with each request.
func (c *Client) Token() string { return c.token }

// Address is where the agent's API is, as a URL.
func (c *Client) Address() string { return c.base }

// Follower returns a client that follows reads at the same agent. failed hears why an answer is late.
func (c *Client) Follower(failed func(err error, retry time.Duration)) (*client.Client, error) {
	u, err := url.Parse(c.base)
	if err != nil {
		return nil, err
	}
	if c.user != "" {
		u.User = url.UserPassword(c.user, c.password)
	}
	own := &http.Client{Transport: c.http.Transport} // without the limit of time
	return &client.Client{URL: u.String(), Token: c.token, HTTP: own, Failed: failed}, nil
}

// Plain returns a client for responses that are passed on to other programs. Like a Follower, it does not ask for the
// fields that http_config.strict_responses leaves out.
func (c *Client) Plain() *Client {
	plain := *c
	plain.plain = true
	return &plain
}

// Current returns a client whose reads are never stale. Unless datacenter is empty, its requests go there.
func (c *Client) Current(datacenter string) *Client {
	current := *c
	current.query = maps.Clone(c.query)
	current.query.Del("stale")
	if datacenter != "" {
		current.query.Set("dc", datacenter)
	}
	return &current
}

// Until returns a client whose requests, except for streams, are cancelled when ctx ends.
func (c *Client) Until(ctx context.Context) *Client {
	limited := *c
	limited.lifetime = ctx
	return &limited
}

// both returns a context that ends with either of two, and has that one's cause.
func both(a, b context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(a)
	stop := context.AfterFunc(b, func() { cancel(context.Cause(b)) })
	return ctx, func() { stop(); cancel(nil) }
}

// After calls f a while after ctx has ended, unless stop is called before.
func After(ctx context.Context, delay time.Duration, f func()) (stop func()) {
	armed, disarm := context.WithCancel(context.Background())
	forget := context.AfterFunc(ctx, func() {
		if sleep.For(armed, delay) {
			f()
		}
	})
	return func() { forget(); disarm() }
}

// Path adds the parameters of all requests to a path, which may have some.
func (c *Client) Path(path string) string {
	if len(c.query) == 0 {
		return path
	}
	separator := "?"
	if strings.Contains(path, "?") {
		separator = "&"
	}
	return path + separator + c.query.Encode()
}

// StatusError is an answer with an error status.
type StatusError struct {
	Code int
	Body string
}

// Error is what Consul's command line says.
func (e *StatusError) Error() string {
	return fmt.Sprintf("Unexpected response code: %d (%s)", e.Code, strings.TrimSpace(e.Body))
}

// Do makes a request and returns the body of a successful answer. It sends in, if that is not nil: bytes as they are,
// anything else as JSON.
func (c *Client) Do(method, path string, query url.Values, in any) ([]byte, error) {
	out, _, err := c.DoWithHeader(method, path, query, in)
	return out, err
}

// DoWithHeader is Do, and also returns the header of the answer.
func (c *Client) DoWithHeader(method, path string, query url.Values, in any) ([]byte, http.Header, error) {
	var body io.Reader
	switch v := in.(type) {
	case nil:
	case []byte:
		body = bytes.NewReader(v)
	default:
		text, err := json.Marshal(v)
		if err != nil {
			return nil, nil, err
		}
		body = bytes.NewReader(text)
	}
	return c.whole(context.Background(), method, path, query, body)
}

// Trigger makes a PUT without a body, and returns the header of the answer.
func (c *Client) Trigger(path string) (http.Header, error) {
	_, header, err := c.whole(context.Background(), http.MethodPut, path, nil, nil)
	return header, err
}

// Delete makes a DELETE, and returns the header of the answer.
func (c *Client) Delete(path string, query url.Values) (http.Header, error) {
	_, header, err := c.whole(context.Background(), http.MethodDelete, path, query, nil)
	return header, err
}

// whole makes a request and reads the whole answer.
func (c *Client) whole(ctx context.Context, method, path string, query url.Values, body io.Reader) ([]byte, http.Header,
	error) {
	if c.lifetime != nil {
		var cancel context.CancelFunc
		ctx, cancel = both(ctx, c.lifetime)
		defer cancel()
	}
	resp, err := c.send(ctx, c.http, method, path, query, body)
	if err != nil {
		return nil, nil, err
	}
	defer resp.Body.Close()
	out, err := io.ReadAll(resp.Body)
	if err != nil {
		return nil, nil, fmt.Errorf("read the response of %s: %w", c.base, err)
	}
	if resp.StatusCode != http.StatusOK {
		err = &StatusError{resp.StatusCode, string(out)}
	}
	return out, resp.Header, err
}

// Watch makes a blocking GET. It is answered when the index differs from the given one, or after the time to wait,
// which must be below two minutes. It returns the index of the answer, even with a StatusError.
func (c *Client) Watch(ctx context.Context, path string, query url.Values, index uint64, wait time.Duration) ([]byte,
	uint64, error) {
	all := maps.Clone(query)
	if all == nil {
		all = url.Values{}
	}
	if index > 0 {
		all.Set("index", strconv.FormatUint(index, 10))
		all.Set("wait", wait.String())
	}
	out, header, err := c.whole(ctx, http.MethodGet, path, all, nil)
	index, _ = strconv.ParseUint(header.Get("X-Consul-Index"), 10, 64) // 0 if there is none
	return out, index, err
}

// Read makes a GET and returns what was answered, whatever the status.
func (c *Client) Read(ctx context.Context, path string, query url.Values) (int, http.Header, []byte, error) {
	out, header, err := c.whole(ctx, http.MethodGet, path, query, nil)
	if bad := new(StatusError); errors.As(err, &bad) {
		return bad.Code, header, out, nil
	}
	return http.StatusOK, header, out, err
}

// maxErrorText bounds how much of an error's text is read, in bytes.
const maxErrorText = 64 << 10

// Upload makes a PUT of any length, without a limit of time. It returns the body of a successful answer, which the
// caller has to close.
func (c *Client) Upload(path string, query url.Values, body io.Reader) (io.ReadCloser, http.Header, error) {
	return c.stream(context.Background(), http.MethodPut, path, query, body)
}

// Follow makes a GET whose answer may go on until ctx ends. The caller has to close the body.
func (c *Client) Follow(ctx context.Context, path string, query url.Values) (io.ReadCloser, error) {
	body, _, err := c.stream(ctx, http.MethodGet, path, query, nil)
	return body, err
}

func (c *Client) stream(ctx context.Context, method, path string, query url.Values, body io.Reader) (io.ReadCloser,
	http.Header, error) {
	resp, err := c.send(ctx, &http.Client{Transport: c.http.Transport}, method, path, query, body)
	if err != nil {
		return nil, nil, err
	}
	if resp.StatusCode != http.StatusOK {
		defer resp.Body.Close()
		out, err := io.ReadAll(io.LimitReader(resp.Body, maxErrorText))
		return nil, nil, errors.Join(&StatusError{resp.StatusCode, string(out)}, err)
	}
	return resp.Body, resp.Header, nil
}

func (c *Client) send(ctx context.Context, via *http.Client, method, path string, query url.Values, body io.Reader) (*http.Response, error) {
	all := url.Values{}
	for _, vs := range []url.Values{c.query, query} {
		for k, v := range vs {
			all[k] = v
		}
	}
	u := c.base + escaped(path)
	if len(all) > 0 {
		u += "?" + all.Encode()
	}
	req, err := http.NewRequestWithContext(ctx, method, u, body)
	if err != nil {
		return nil, err
	}
	if c.token != "" {
		req.Header.Set("X-Consul-Token", c.token)
	}
	if !c.plain {
		req.Header.Set("X-Concord-Fields", "all")
	}
	if c.user != "" {
		req.SetBasicAuth(c.user, c.password)
	}
	resp, err := via.Do(req)
	if err == nil {
		c.seen.note(resp.Header)
	}
	return resp, err
}

// escaped is a path for a URL. A name in it must not lead to another place: `kv put ../agent/leave` made the agent
// leave, and `kv put a//b` changed a/b.
func escaped(path string) string {
	parts := strings.Split((&url.URL{Path: path}).EscapedPath(), "/")
	for i, part := range parts {
		if part == "." || part == ".." {
			parts[i] = strings.ReplaceAll(part, ".", "%2E")
		}
	}
	return strings.ReplaceAll(strings.Join(parts, "/"), "//", "/%2F")
}

// Get decodes the answer of a GET into v.
func (c *Client) Get(path string, query url.Values, v any) error {
	out, err := c.Do(http.MethodGet, path, query, nil)
	if err != nil {
		return err
	}
	return json.Unmarshal(out, v)
}

// Put makes a PUT and ignores the body of the answer.
func (c *Client) Put(path string, query url.Values, in any) error {
	_, err := c.Do(http.MethodPut, path, query, in)
	return err
}
