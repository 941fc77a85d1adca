package client

import (
	"encoding/pem"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// told answers with what the client told about itself.
var told = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
	user, password, _ := r.BasicAuth()
	w.Write([]byte(r.Header.Get("X-Consul-Token") + " " + user + " " + password))
})

func ask(t *testing.T, o Options) (string, error) {
	c, err := New(o)
	require.NoError(t, err)
	out, err := c.Do("GET", "/", nil, nil)
	return string(out), err
}

func TestPlainHTTPIsNotSpokenWhereTLSIsWanted(t *testing.T) {
	server := httptest.NewServer(told)
	defer server.Close()
	t.Setenv("CONSUL_HTTP_ADDR", server.Listener.Addr().String())
	t.Setenv("CONSUL_HTTP_TOKEN", "secret")
	out, err := ask(t, Options{})
	require.NoError(t, err)
	require.Equal(t, "secret  ", out)
	t.Setenv("CONSUL_HTTP_SSL", "true")
	_, err = ask(t, Options{})
	require.ErrorContains(t, err, "server gave HTTP response to HTTPS client")
	t.Setenv("CONSUL_HTTP_SSL", "perhaps")
	_, err = New(Options{})
	require.ErrorContains(t, err, "could not parse CONSUL_HTTP_SSL")
}

func TestTLS(t *testing.T) {
	server := httptest.NewTLSServer(told)
	defer server.Close()
	ca := filepath.Join(t.TempDir(), "ca.pem")
	text := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	require.NoError(t, os.WriteFile(ca, text, 0o600))
	_, err := ask(t, Options{Addr: server.URL})
	require.ErrorContains(t, err, "certificate")
	for _, o := range []Options{{Addr: server.URL, CAFile: ca}, {Addr: server.URL, CAPath: filepath.Dir(ca)}, {Addr: server.Listener.Addr().String(), SSL: true, SkipVerify: true}} {
		o.Auth = "me:password"
		out, err := ask(t, o)
		require.NoError(t, err)
		require.Equal(t, " me password", out)
	}
}

func TestSocketAndTokenFile(t *testing.T) {
	dir, err := os.MkdirTemp("", "client") // the path of a socket must be short
	require.NoError(t, err)
	defer os.RemoveAll(dir)
	l, err := net.Listen("unix", dir+"/s")
	require.NoError(t, err)
	server := httptest.NewUnstartedServer(told)
	server.Listener = l
	server.Start()
	defer server.Close()
	require.NoError(t, os.WriteFile(dir+"/token", []byte("secret\n"), 0o600))
	out, err := ask(t, Options{Addr: "unix://" + dir + "/s", TokenFile: dir + "/token"})
	require.NoError(t, err)
	require.Equal(t, "secret  ", out)
}

// Flags win over variables, and files over tokens.
func TestWhichTokenCounts(t *testing.T) {
	dir := t.TempDir()
	file := func(name, text string) string {
		require.NoError(t, os.WriteFile(dir+"/"+name, []byte(text), 0o600))
		return dir + "/" + name
	}
	typed, empty := file("typed", "of the typed file\n"), file("empty", "\n")
	variable := file("variable", "of the variable's file")
	t.Setenv("CONSUL_HTTP_TOKEN", "variable")
	for _, test := range []struct {
		file, want string
		Options
	}{
		{variable, "of the typed file", Options{TokenFile: typed, Token: "flag"}},
		{variable, "flag", Options{Token: "flag"}},
		{variable, "variable", Options{TokenFile: empty}},
		{variable, "of the variable's file", Options{}},
		{"", "variable", Options{}},
	} {
		t.Setenv("CONSUL_HTTP_TOKEN_FILE", test.file)
		c, err := New(test.Options)
		require.NoError(t, err)
		require.Equal(t, test.want, c.Token())
	}
	_, err := New(Options{TokenFile: file("two", "# of web\nsecret\n")})
	require.ErrorContains(t, err, dir+"/two : it has several lines: keep only the token's secret")
	t.Setenv("CONSUL_CACERT", "none.pem")
	_, err = New(Options{CAPath: t.TempDir()})
	require.NoError(t, err)
	_, err = New(Options{})
	require.ErrorContains(t, err, "none.pem")
}

func TestWrongOptions(t *testing.T) {
	t.Parallel()
	for want, o := range map[string]Options{
		"Unknown protocol scheme: ftp":                                         {Addr: "ftp://a"},
		"both client cert and client key must be provided":                     {ClientCert: "c"},
		"Error loading CA File: open none.pem: no such file or directory":      {CAFile: "none.pem"},
		"Error loading token file none : open none: no such file or directory": {TokenFile: "none"},
		"open none.pem: no such file or directory":                             {ClientCert: "none.pem", ClientKey: "none.key"},
	} {
		_, err := New(o)
		require.EqualError(t, err, want)
	}
}
