package admin

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// envoy answers as an Envoy in a recorded scenario did.
func envoy(t *testing.T, scenario, stats string, certs time.Time) *State {
	text, err := os.ReadFile("../../../test/conformance/recorded/xds/" + scenario + ".json")
	require.NoError(t, err)
	var recorded struct{ XDS json.RawMessage }
	require.NoError(t, json.Unmarshal(text, &recorded))
	mux := http.NewServeMux()
	mux.HandleFunc("/config_dump", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintf(w, `{"configs":[%s]}`, recorded.XDS) })
	mux.HandleFunc("/certs", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, `{"certificates":[{"cert_chain":[{"expiration_time":%q}]}]}`, certs.Format(time.RFC3339))
	})
	mux.HandleFunc("/stats", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, stats) })
	server := httptest.NewServer(mux)
	defer server.Close()
	s, err := Read(t.Context(), server.Listener.Addr().String())
	require.NoError(t, err)
	return s
}

func faults(all []Finding) (texts []string) {
	for _, f := range all {
		if !f.OK {
			texts = append(texts, f.Text)
		}
	}
	return texts
}

func TestUpstreams(t *testing.T) {
	t.Parallel()
	valid := time.Now().Add(time.Hour)
	names := func(scenario string) (names []string) {
		for _, u := range envoy(t, scenario, "", valid).Upstreams {
			names = append(names, fmt.Sprint(u.Name, u.IPs, u.Route, len(u.Clusters)))
		}
		slices.Sort(names)
		return names
	}
	require.Equal(t, []string{"api[]1"}, names("tcp-upstream-client"))
	require.Equal(t, []string{"api[240.0.0.1]1", "other[240.0.0.2]1"}, names("transparent"))
	require.Equal(t, []string{"api[]api2"}, names("splitter"))
}

func TestCheck(t *testing.T) {
	t.Parallel()
	valid := time.Now().Add(time.Hour)
	s := envoy(t, "transparent", "", valid)
	require.Nil(t, s.Find("", "240.0.0.9"))
	api := s.Find("", "240.0.0.1")
	none := fmt.Sprintf("No healthy endpoints for cluster %q for upstream %q found", api.Clusters[0], "api")
	require.Equal(t, []string{none}, faults(s.Check(api, "api")), "its instance was critical")
	s.healthy[api.Clusters[0]] = true
	require.Empty(t, faults(s.Check(api, "api")))
	require.Equal(t, []string{`No listener for upstream "x" found`}, faults(s.Check(nil, "x")))

	s = envoy(t, "transparent", "listener_manager.lds.update_rejected: 2\ncluster."+api.Clusters[0]+
		".upstream_cx_connect_fail: 3\ncluster.other.upstream_cx_connect_fail: 4\n", time.Now().Add(-time.Hour))
	require.Equal(t, []string{"Certificate chain is expired", "Envoy has 2 rejected configurations",
		"Envoy has detected 3 connection failure(s)", none}, faults(s.Check(api, "api")))

	// A cluster that consists of others is as healthy as the best of them.
	s = envoy(t, "splitter", "", valid)
	require.Len(t, faults(s.Check(s.Find("api", ""), "api")), 2)
	for name := range s.healthy {
		require.Equal(t, name == "local_app", s.healthy[name], name)
	}
}

func TestNoEnvoy(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.NotFoundHandler())
	defer server.Close()
	_, err := Read(t.Context(), server.Listener.Addr().String())
	require.ErrorContains(t, err, "404")
	require.True(t, strings.HasPrefix(err.Error(), "query the Envoy at 127.0.0.1:"))
}
