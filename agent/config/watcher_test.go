package config

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/transport/certs"
)

// watching is an agent as its Watcher sees it. Its folder has a name that would be a pattern for a glob.
type watching struct {
	*testing.T
	*Watcher
	dir     string
	inForce certs.Config
}

func watchAgent(t *testing.T, settings string) *watching {
	w := &watching{T: t, dir: filepath.Join(t.TempDir(), "[a]")}
	w.grow("alone.hcl")
	w.configure(settings, "first")
	rt := w.load()
	w.Watcher, w.inForce = rt.Watcher(), rt.Agent.TLS
	return w
}

func (w *watching) load() Runtime {
	return load(w.T, "-config-dir", filepath.Join(w.dir, "conf"), "-config-file", filepath.Join(w.dir, "alone.hcl"))
}

// configure writes settings that name one path.
func (w *watching) configure(settings, path string) {
	w.grow("conf/tls.hcl")
	text := fmt.Sprintf(settings, filepath.Join(w.dir, path))
	require.NoError(w, os.WriteFile(filepath.Join(w.dir, "conf", "tls.hcl"), []byte(text), 0o600))
}

// grow changes the size of a file, because its time may be too coarse to change.
func (w *watching) grow(name string) {
	path := filepath.Join(w.dir, name)
	require.NoError(w, os.MkdirAll(filepath.Dir(path), 0o700))
	text, _ := os.ReadFile(path)
	require.NoError(w, os.WriteFile(path, append(text, '\n'), 0o600))
}

// reload reads the configuration, and returns the settings that the agent is to take over.
func (w *watching) reload() certs.Config {
	r, err := w.Reloaded(w.load())
	require.NoError(w, err)
	return r.TLS
}

// asks counts the reloads that the next seconds bring.
func (w *watching) asks() (n int) {
	for range 4 {
		if w.changed(w.inForce) {
			n++
		}
	}
	return n
}

const withCertificate = `tls { defaults { cert_file = %q } }`

func TestWatcherFollowsEachPath(t *testing.T) {
	t.Parallel()
	for _, section := range []string{"defaults", "internal_rpc", "https", "grpc"} {
		for key, inside := range map[string]string{"cert_file": "", "key_file": "", "ca_file": "", "ca_path": "/a/ca.pem"} {
			t.Run(section+"."+key, func(t *testing.T) {
				settings := fmt.Sprintf("tls { %s { %s = %%q } }", section, key)
				w := watchAgent(t, settings)
				require.Zero(t, w.asks())
				w.grow("first" + inside)
				require.Equal(t, 1, w.asks())

				w.grow("second" + inside)
				w.configure(settings, "second")
				w.inForce = w.reload()
				require.Zero(t, w.asks(), "an operator's reload has read these changes")
				w.grow("first" + inside)
				require.Zero(t, w.asks(), "the first path is no longer in force")
				w.grow("second" + inside)
				require.Equal(t, 1, w.asks())
			})
		}
	}
}

func TestWatcherAfterARefusedReload(t *testing.T) {
	t.Parallel()
	w := watchAgent(t, withCertificate)
	w.configure(withCertificate, "missing")
	require.Equal(t, 1, w.asks())
	w.reload()
	require.Zero(t, w.asks(), "nothing has changed since the refusal")
	w.grow("first")
	require.Equal(t, 1, w.asks(), "the first path is still in force")
	w.grow("missing")
	require.Equal(t, 1, w.asks())
}

// A change counts from the load, although the watcher first looks when the agent has started or reloaded.
func TestWatcherLosesNoChange(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"first", "alone.hcl", "conf/tls.hcl", "conf/new.hcl"} {
		w := watchAgent(t, withCertificate)
		rt := w.load()
		w.grow(name)
		w.Watcher = rt.Watcher()
		require.Equal(t, 1, w.asks(), name)

		rt = w.load()
		w.grow(name)
		_, err := w.Reloaded(rt)
		require.NoError(t, err)
		require.Equal(t, 1, w.asks(), name)
	}
}

// Files are read again once they have stayed the same for a second.
func TestWatcherWaitsForTheWriter(t *testing.T) {
	t.Parallel()
	w := watchAgent(t, withCertificate)
	for range 3 {
		w.grow("first")
		require.False(t, w.changed(w.inForce))
	}
	require.True(t, w.changed(w.inForce))
	require.Zero(t, w.asks())
}
