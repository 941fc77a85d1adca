package config

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"concord/agent/daemon"
	"concord/transport/certs"
)

// Watcher follows the files of a running agent through its reloads, for auto_reload_config. It watches the files that
// are in force, and those that the last reload asked for, so a refused one is tried again when its file appears.
type Watcher struct {
	running Runtime

	mu     sync.Mutex
	wanted []watched // by the configuration that was read last
	// loaded has the files as they were before the agent read them, and before has them as they were a second ago.
	loaded, before fingerprints
}

// Watcher returns the watcher for an agent that starts with r. It notices all changes since r was loaded.
func (r Runtime) Watcher() *Watcher {
	w := &Watcher{running: r, loaded: fingerprints{}}
	w.follow(r)
	return w
}

// Reloaded is Runtime.Reloaded. Each reload must come through here, whoever has asked for it.
func (w *Watcher) Reloaded(present Runtime) (daemon.Reloaded, error) {
	w.follow(present)
	return w.running.Reloaded(present)
}

func (w *Watcher) follow(r Runtime) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.wanted = slices.Collect(maps.Keys(r.files))
	maps.Copy(w.loaded, r.files)
}

// Run calls reload when the files have changed, and have then been the same for a second. It compares them each second,
// because network file systems do not tell of changes. It returns when the agent ends, or at once without
// auto_reload_config.
func (w *Watcher) Run(a *daemon.Agent, reload func()) {
	for w.running.AutoReload {
		select {
		case <-a.Done():
			return
		case <-time.After(time.Second):
		}
		if w.changed(a.TLS()) {
			reload()
		}
	}
}

// changed tells whether the files differ from what was loaded, and nobody is writing them any more.
func (w *Watcher) changed(inForce certs.Config) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	now := fingerprintsOf(append(filesOfTLS(inForce), w.wanted...))
	maps.DeleteFunc(w.loaded, func(f watched, _ string) bool {
		_, still := now[f]
		return !still
	})
	settled := maps.Equal(now, w.before) && !maps.Equal(now, w.loaded)
	if w.before = now; settled {
		w.loaded = maps.Clone(now)
	}
	return settled
}

// watched is a file, or a folder with its files.
type watched struct {
	path   string
	nested bool // the agent also reads the folders in it
}

func filesOfConfig(paths []string) (files []watched) {
	for _, path := range paths {
		files = append(files, watched{path: path})
	}
	return files
}

func filesOfTLS(c certs.Config) (files []watched) {
	for _, s := range []certs.Settings{c.RPC, c.HTTPS, c.GRPC} {
		files = append(files, watched{path: s.CAFile}, watched{path: s.CAPath, nested: true}, watched{path: s.CertFile},
			watched{path: s.KeyFile})
	}
	return slices.DeleteFunc(files, func(f watched) bool { return f.path == "" })
}

// fingerprints change when a file does, or the list of files in a folder. That of a missing file is empty.
type fingerprints map[watched]string

func fingerprintsOf(files []watched) fingerprints {
	all := fingerprints{}
	for _, f := range files {
		if _, done := all[f]; !done {
			all[f] = f.fingerprint()
		}
	}
	return all
}

func (f watched) fingerprint() string {
	info, err := os.Stat(f.path)
	if err != nil {
		return ""
	}
	var b strings.Builder
	describe := func(path string, info os.FileInfo) {
		fmt.Fprintln(&b, path, info.Size(), info.Mode(), info.ModTime().UnixNano())
	}
	if describe(f.path, info); !info.IsDir() {
		return b.String()
	}
	entries, _ := os.ReadDir(f.path) // The reload reports what cannot be read.
	for _, e := range entries {
		path := filepath.Join(f.path, e.Name())
		if f.nested && e.IsDir() {
			b.WriteString(watched{path, true}.fingerprint())
		} else if info, err := os.Stat(path); err == nil {
			describe(path, info)
		}
	}
	return b.String()
}
