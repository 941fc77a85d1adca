package httpapi

import (
	"compress/gzip"
	"fmt"
	"io"
	"net/http/httptest"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/require"

	"concord/catalog"
)

// madeCopies keeps every copy.
type madeCopies map[string][]byte

func (m madeCopies) Of(_ any, form string, encode func() []byte) []byte {
	if m[form] == nil {
		m[form] = encode()
	}
	return m[form]
}

// A large service is encoded once too, and its compressed copy needs no plain one.
func TestLargeAnswersHaveCopies(t *testing.T) {
	t.Parallel()
	list := make([]*catalog.CheckServiceNode, 5000)
	for i := range list {
		list[i] = &catalog.CheckServiceNode{Node: &catalog.Node{Node: fmt.Sprint(i)}, Service: &catalog.NodeService{}}
	}
	get := func(copies catalog.Copies, query, encoding string) string {
		f, w := &fake{resp: answer(list)}, httptest.NewRecorder()
		f.resp.Answer.Copies = copies
		r := httptest.NewRequest("GET", "/v1/health/service/web"+query, nil)
		r.Header.Set("Accept-Encoding", encoding)
		New(Config{}, f, hclog.NewNullLogger()).http.Handler.ServeHTTP(w, r)
		require.Equal(t, 200, w.Code)
		if encoding != "gzip" {
			return w.Body.String()
		}
		unpacked, err := gzip.NewReader(w.Body)
		require.NoError(t, err)
		text, err := io.ReadAll(unpacked)
		require.NoError(t, err)
		return string(text)
	}
	copies := madeCopies{}
	for _, query := range []string{"", "?pretty"} {
		want := get(nil, query, "identity")
		for _, encoding := range []string{"gzip", "identity"} {
			before := len(copies)
			require.True(t, want == get(copies, query, encoding), "%s %s", query, encoding)
			require.Len(t, copies, before+1)
		}
	}
}
