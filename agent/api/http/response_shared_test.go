package httpapi

import (
	"compress/gzip"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/require"

	"concord/catalog"
)

// copies keeps all copies of one answer, as a server does.
type copies struct {
	of    []*catalog.CheckServiceNode
	forms map[string][]byte
	made  int
}

func (c *copies) Of(value any, form string, encode func() []byte) []byte {
	if list := value.([]*catalog.CheckServiceNode); len(list) != len(c.of) || &list[0] != &c.of[0] {
		return nil
	}
	if c.forms[form] == nil {
		c.forms[form] = encode()
		c.made++
	}
	return c.forms[form]
}

// Load balancers probe with HEAD. It is answered as GET is, without the body.
func TestHead(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(New(Config{Config: inDC1}, &fake{resp: answer(healthy(5))},
		hclog.NewNullLogger()).http.Handler)
	defer server.Close()
	for path, want := range map[string]int{"/v1/health/service/web": 200, "/v1/kv/a?wait=x": 400, "/v1/txn": 405,
		"/v1/stream?read=/v1/kv/a": 405} {
		resp, err := http.Head(server.URL + path)
		require.NoError(t, err)
		body, err := io.ReadAll(resp.Body)
		require.NoError(t, err)
		resp.Body.Close()
		require.Empty(t, body)
		require.Equal(t, want, resp.StatusCode, path)
		if want == 200 {
			require.NotEmpty(t, resp.Header.Get("X-Consul-Index"))
		}
	}
}

// Clients get the same bytes, whether they were encoded for them or for others. Who filters gets something else.
func TestAnswersAreEncodedOnce(t *testing.T) {
	t.Parallel()
	for _, n := range []int{1, 5, 1500} {
		list := healthy(n)
		plain := serve(t, &fake{resp: answer(list)}, "GET", "/v1/health/service/web", "").Body.String()
		resp := answer(list)
		kept := &copies{of: list, forms: map[string][]byte{}}
		resp.Answer.Copies = kept
		server := httptest.NewServer(New(Config{Config: inDC1}, &fake{resp: resp}, hclog.NewNullLogger()).http.Handler)
		defer server.Close()
		get := func(query, encoding string) (string, http.Header) {
			req, err := http.NewRequest(http.MethodGet, server.URL+"/v1/health/service/web"+query, nil)
			require.NoError(t, err)
			req.Header.Set("Accept-Encoding", encoding)
			resp, err := http.DefaultTransport.RoundTrip(req)
			require.NoError(t, err)
			defer resp.Body.Close()
			body := io.Reader(resp.Body)
			if resp.Header.Get("Content-Encoding") == "gzip" {
				body, err = gzip.NewReader(resp.Body)
				require.NoError(t, err)
			}
			all, err := io.ReadAll(body)
			require.NoError(t, err)
			require.Equal(t, "application/json", resp.Header.Get("Content-Type"))
			return string(all), resp.Header
		}
		forms := 2 // compact and indented
		for range 3 {
			body, h := get("", "identity")
			require.Equal(t, plain, body)
			require.Empty(t, h.Get("Content-Encoding"))
			body, h = get("", "gzip")
			require.Equal(t, plain, body)
			if len(plain) > 1024 {
				forms = 3
				require.Equal(t, "gzip", h.Get("Content-Encoding"))
			}
			body, _ = get("?pretty", "identity")
			require.JSONEq(t, plain, body)
			body, _ = get("?filter="+url.QueryEscape(`Node.Node == "node-0"`), "identity")
			require.Equal(t, 1, strings.Count(body, `"Service":{`))
		}
		require.Equal(t, forms, kept.made)
	}
}
