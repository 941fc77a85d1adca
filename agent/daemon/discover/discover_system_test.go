//go:build system

package discover

import (
	"cmp"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// The API server of a kubeconfig is asked for the pods that the line selects.
func TestKubernetes(t *testing.T) {
	t.Parallel()
	var asked string
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		asked = r.URL.String()
		if _, password, _ := r.BasicAuth(); r.Header.Get("Authorization") != "Bearer t0ken" && password != "t0ken" {
			http.Error(w, `{"message": "ann cannot list"}`, http.StatusForbidden)
			return
		}
		place := filepath.Join(strings.Split(r.URL.Path, "/")[4], r.FormValue("continue"))
		fmt.Fprint(w, cmp.Or(podPages[place], podList))
	}))
	defer server.Close()
	ca := base64.StdEncoding.EncodeToString(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE",
		Bytes: server.Certificate().Raw}))
	config := func(user string) string {
		path := filepath.Join(t.TempDir(), "config")
		require.NoError(t, os.WriteFile(path, fmt.Appendf(nil, `
current-context: here
contexts: [{name: here, context: {cluster: c, user: u}}]
clusters: [{name: c, cluster: {server: %q, certificate-authority-data: %s}}]
users: [{name: u, user: {%s}}]`, server.URL, ca, user), 0o600))
		return path
	}
	line := `provider=k8s namespace=prod label_selector="app=consul" kubeconfig=` + config("token: t0ken")
	found, err := Addresses(t.Context(), nil, line)
	require.ErrorContains(t, err, `of the pod odd is "mistyped", but the pod has no such port`)
	require.Equal(t, []string{"10.1.0.1", "10.1.0.3:8301"}, found)
	require.Equal(t, "/api/v1/namespaces/prod/pods?labelSelector=app%3Dconsul&limit=500", asked)
	found, err = Addresses(t.Context(), nil, line+" host_network=true")
	require.ErrorContains(t, err, "no such hostPort")
	require.Equal(t, []string{"192.168.0.1", "192.168.0.3:9301"}, found)
	found, err = Addresses(t.Context(), nil, "provider=k8s kubeconfig="+config("token: t0ken"))
	require.NoError(t, err)
	require.Equal(t, []string{"10.1.0.5"}, found, "clusters in other namespaces are strangers")
	_, err = Addresses(t.Context(), nil, "provider=k8s namespace=endless kubeconfig="+config("token: t0ken"))
	require.ErrorContains(t, err, "choose fewer")
	_, err = Addresses(t.Context(), nil, "provider=k8s namespace=empty kubeconfig="+config("token: t0ken"))
	require.ErrorContains(t, err, "no running pod in the namespace empty")
	_, err = Addresses(t.Context(), nil, "provider=k8s kubeconfig="+config("token: wrong"))
	require.ErrorContains(t, err, "(ann cannot list): the agent's service account must be allowed to list pods in the "+
		"namespace default")
	require.NotContains(t, err.Error(), "wrong")

	for _, user := range users(t) {
		_, err = Addresses(t.Context(), nil, "provider=k8s kubeconfig="+config(user))
		require.NoError(t, err, user)
	}
}
