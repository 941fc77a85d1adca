package daemon

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"concord/store"
)

// lastSeen is the file that says when a server ran last. Consul's has the same name and form.
const lastSeen = "server_metadata.json"

// seeEvery is how often a running server writes the time.
const seeEvery = time.Hour

type metadata struct {
	LastSeenUnix int64 `json:"last_seen_unix"`
	// StartedUnixNano is when that run began. Consul and earlier releases skip it, and leave it out.
	StartedUnixNano int64 `json:"started_unix_nano,omitempty"`
}

// checkAbsence refuses to start a server that was away for longer than the configuration allows.
func (a *Agent) checkAbsence() error {
	if a.data == nil || !a.cfg.Node.Server {
		return nil
	}
	path := filepath.Join(a.cfg.DataDir, lastSeen)
	text, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	var was metadata
	if json.Unmarshal(text, &was) == nil && was.LastSeenUnix > 0 && a.cfg.RejoinAgeMax > 0 {
		if away := time.Since(time.Unix(was.LastSeenUnix, 0)); away > a.cfg.RejoinAgeMax {
			return fmt.Errorf("refusing to rejoin cluster because server has been offline for more than the configured "+
				"server_rejoin_age_max (%v): raise it, or remove the data directory, so that the server joins as a new one",
				a.cfg.RejoinAgeMax)
		}
	}
	started := time.Now().UnixNano()
	if was.StartedUnixNano > 0 {
		a.cfg.Node.SinceFormerStart = time.Duration(started - was.StartedUnixNano)
	}
	write := func() error {
		text, _ := json.Marshal(metadata{time.Now().Unix(), started})
		return os.WriteFile(path, text, 0o600)
	}
	writeIfRoom := func() error {
		if err := write(); !store.IsFull(err) {
			return err
		}
		return nil // an empty file stops no start
	}
	if err := writeIfRoom(); err != nil {
		return err
	}
	a.onClose(writeIfRoom)
	go func() {
		for {
			select {
			case <-a.ctx.Done():
				return
			case <-time.After(seeEvery):
				if err := write(); err != nil {
					a.log.Warn("agent: failed to record when this server last ran", "error", err)
				}
			}
		}
	}()
	return nil
}
