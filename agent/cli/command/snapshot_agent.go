package command

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"maps"
	"os"
	"os/signal"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/google/uuid"
	"github.com/hashicorp/go-hclog"

	"concord/agent/cli/client"
	"concord/agent/config"
	"concord/agent/internal/logging"
	"concord/catalog"
	"concord/internal/sys/sleep"
)

// backupVerbs: https://developer.hashicorp.com/consul/commands/snapshot/agent
var backupVerbs = []verb{
	{name: "snapshot agent", usage: "[options]", synopsis: "Periodically saves snapshots of the servers' state",
		about: "Saves a snapshot to a directory at each interval, and deletes the oldest. Several instances can run: they " +
			"elect one to save snapshots, and another takes over if it exits.",
		example: "snapshot agent -interval=1h -retain=48 -local-path=/var/backups/concord", files: backupFiles,
		setup: snapshotAgent},
}

// backup saves snapshots again and again.
type backup struct {
	c                     *call
	log                   hclog.Logger
	interval, forget      time.Duration
	retain, failures      int
	lockKey, service, dir string

	id string // of the registered service
}

func snapshotAgent(fs *flag.FlagSet) func(*call) error {
	b := backup{}
	fs.DurationVar(&b.interval, "interval", time.Hour, "Interval between snapshots; 0: save one and exit.")
	fs.StringVar(&b.lockKey, "lock-key", "consul-snapshot/lock", "Key of the lock that elects the active instance.")
	fs.IntVar(&b.failures, "max-failures", 3,
		"Number of consecutive failures after which this instance gives up the lock.")
	fs.IntVar(&b.retain, "retain", 30, "Number of snapshots to keep; 0: all.")
	fs.StringVar(&b.service, "service", "consul-snapshot",
		"Name of the service that reports this instance's health; empty: register none.")
	fs.DurationVar(&b.forget, "deregister-after", 72*time.Hour,
		"Deregister that service after this instance has been down for this long.")
	fs.StringVar(&b.dir, "local-path", ".", "Directory to save snapshots in. Use a separate one for each cluster and "+
		"datacenter, because old snapshots are deleted by name.")
	level := fs.String("log-level", "INFO", "Log level: trace, debug, info, warn or error.")
	asJSON := fs.Bool("log-json", false, "Log in JSON.")
	fs.Var(new(list), "config-file", "Configuration file with a snapshot_agent section. Can be repeated.")
	fs.Var(new(list), "config-dir", "Directory with such files. Can be repeated.")
	return func(c *call) error {
		limit, err := logging.ParseLevel(*level)
		if err != nil {
			return err
		}
		b.c, b.log = c, logging.New(limit, *asJSON, lineWriter(c.ui.Output))
		switch {
		case b.interval < 0 || b.retain < 0 || b.failures < 1:
			return badUsage("-interval and -retain must not be negative, and -max-failures must be positive")
		case b.interval == 0:
			return b.save(context.Background())
		case fs.Lookup("datacenter").Value.String() != "":
			return badUsage("Snapshots of another datacenter can only be saved with -interval=0")
		}
		ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
		defer stop()
		context.AfterFunc(ctx, func() { time.AfterFunc(time.Second, stop) }) // a later signal ends it at once
		return b.run(ctx)
	}
}

// lineWriter gives each written line to a function.
type lineWriter func(string)

func (w lineWriter) Write(p []byte) (int, error) {
	w(string(p[:max(0, len(p)-1)]))
	return len(p), nil
}

// run takes part until ctx ends.
func (b *backup) run(ctx context.Context) error {
	b.log.Info("Snapshot agent running")
	b.id = b.service + ":" + uuid.NewString()
	b.showLife()
	alive := make(chan struct{})
	go func() {
		defer close(alive)
		for sleep.For(ctx, lifeTTL/3) {
			b.showLife()
		}
	}()
	defer b.hide("/v1/agent/service/deregister/" + b.id)
	defer func() { <-alive }()
	for ctx.Err() == nil {
		if err := b.lead(ctx); err != nil && ctx.Err() == nil {
			b.log.Error("Gave up leadership", "error", err)
			sleep.For(ctx, min(b.interval, time.Minute)) // another agent may be in a better place
		}
	}
	return nil
}

// lead waits for the lock, and saves snapshots while this agent holds it.
func (b *backup) lead(ctx context.Context) error {
	b.log.Info("Waiting to obtain leadership...")
	s, err := b.c.api.NewSession("Consul Snapshot Agent", catalog.BehaviorRelease)
	if err != nil {
		return err
	}
	defer s.End() // if nobody hears it, the TTL ends the session
	l := &client.Lock{Session: s, Key: b.lockKey, Retries: b.failures}
	if err := l.Acquire(ctx); err != nil {
		return err
	}
	b.log.Info("Obtained leadership")
	defer l.Release() // otherwise others would wait for the lock-delay
	leading, stop := context.WithCancel(ctx)
	watched := make(chan struct{})
	go func() {
		defer close(watched)
		if err := l.Watch(leading); err != nil {
			b.log.Warn("Lost leadership", "error", err)
		}
		stop()
	}()
	defer func() { stop(); <-watched }()
	defer b.hide("/v1/agent/check/deregister/" + b.id + ":saving") // only the leader has it
	for failures := 0; leading.Err() == nil; sleep.For(leading, b.interval) {
		err := b.save(leading)
		if leading.Err() != nil {
			return nil
		}
		b.showSaving(err)
		if err == nil {
			failures = 0
			continue
		}
		b.log.Error("Snapshot failed (will retry at next interval)", "error", err)
		if failures++; failures >= b.failures {
			return fmt.Errorf("%d consecutive failures: %w", failures, err)
		}
	}
	return nil
}

// snapshotName is the name of a snapshot in the folder. The number is the time in nanoseconds.
var snapshotName = regexp.MustCompile(`^consul-\d{19}\.snap$`)

// save saves a snapshot, and deletes the oldest ones beyond those to keep.
func (b *backup) save(ctx context.Context) error {
	id := strconv.FormatInt(time.Now().UnixNano(), 10)
	if _, err := b.c.saveTo(ctx, filepath.Join(b.dir, "consul-"+id+".snap"), onlyCheck); err != nil {
		return err
	}
	b.log.Info("Saved snapshot", "id", id)
	if b.retain == 0 {
		return nil
	}
	entries, err := os.ReadDir(b.dir) // in the order of time
	if err != nil {
		return err
	}
	entries = slices.DeleteFunc(entries, func(e os.DirEntry) bool { return !snapshotName.MatchString(e.Name()) })
	for _, e := range entries[:max(0, len(entries)-b.retain)] {
		if err := os.Remove(filepath.Join(b.dir, e.Name())); err != nil {
			return err
		}
		b.log.Debug("Deleted snapshot", "file", e.Name())
	}
	return nil
}

// lifeTTL is how long the service stays healthy without a sign of life.
const lifeTTL = 30 * time.Second

// showLife gives a sign of life to a service of this agent, and registers it if it is not there.
func (b *backup) showLife() {
	if b.service == "" {
		return
	}
	check := "service:" + b.id
	err := b.c.api.Put("/v1/agent/check/pass/"+check, nil, nil)
	if notFound(err) { // at first, and if the agent has lost its registrations
		err = b.c.api.Put("/v1/agent/service/register", nil, map[string]any{"ID": b.id, "Name": b.service,
			"Check": map[string]any{"CheckID": check, "Name": "Consul Snapshot Agent Alive", "TTL": lifeTTL.String(),
				"Status": "passing", "DeregisterCriticalServiceAfter": b.forget.String()}})
	}
	if err != nil {
		b.log.Warn("Failed to update the liveness check", "error", err)
	}
}

// hide removes a service or check of this agent.
func (b *backup) hide(path string) {
	if b.service == "" {
		return
	}
	if err := b.c.api.Put(path, nil, nil); err != nil && !notFound(err) {
		b.log.Warn("Failed to deregister", "error", err)
	}
}

// showSaving tells in a second check how the last snapshot went.
func (b *backup) showSaving(failure error) {
	if b.service == "" {
		return
	}
	status, output := "passing", "Saved a snapshot"
	if failure != nil {
		status, output = "critical", failure.Error()
	}
	err := b.c.api.Put("/v1/agent/check/register", nil, map[string]any{"ID": b.id + ":saving", "ServiceID": b.id,
		"Name": "Consul Snapshot Agent Saving Snapshots", "TTL": (b.interval + time.Hour).String(), "Status": status,
		"Notes": output})
	if err != nil {
		b.log.Warn("Failed to update the snapshot check", "error", err)
	}
}

// backupKeys are the flags for the keys of the section snapshot_agent in files.
var backupKeys = map[string]string{
	"http_addr": "http-addr", "token": "token", "datacenter": "datacenter", "ca_file": "ca-file", "ca_path": "ca-path",
	"cert_file": "client-cert", "key_file": "client-key", "tls_server_name": "tls-server-name",
	"log.level": "log-level", "log.json": "log-json", "local_storage.path": "local-path",
	"snapshot.interval": "interval", "snapshot.lock_key": "lock-key", "snapshot.max_failures": "max-failures",
	"snapshot.retain": "retain", "snapshot.stale": "stale", "snapshot.service": "service",
	"snapshot.deregister_after": "deregister-after", destinationPath: "local-path",
}

const (
	// destinationPath is the successor of local_storage.path.
	destinationPath = "backup_destinations.local_storage.path"
	oneDirectory    = "snapshots are saved in one directory, so name only one, and copy the files from there"
)

// unusedBackupKey tells whether a key without a flag asks for nothing. A facility and a prefix only qualify other keys,
// which are refused.
func unusedBackupKey(key, text string) bool {
	return text == "" || text == "false" || key == "log.syslog_facility" ||
		strings.HasSuffix(key, "aws_storage.s3_key_prefix") && text == "consul-snapshot"
}

// backupRemedy says what to do instead of setting an unsupported key.
func backupRemedy(key string) string {
	switch {
	case strings.Contains(key, "local_storage["):
		return oneDirectory
	case strings.Contains(key, "_storage"):
		return "snapshots are saved in the directory local_storage.path"
	case key == "log.enable_syslog":
		return "remove it, and collect the log from standard output"
	case strings.HasPrefix(key, "login."):
		return "remove it, and set token or -token-file"
	}
	return "remove it"
}

// backupFiles sets the flags that the command line leaves out as the files say.
func backupFiles(fs *flag.FlagSet) error {
	given := map[string]bool{}
	fs.Visit(func(f *flag.Flag) { given[f.Name] = true })
	paths := slices.Concat(*fs.Lookup("config-file").Value.(*list), *fs.Lookup("config-dir").Value.(*list))
	values, err := config.Section(paths, "snapshot_agent", destinationPath)
	if errors.Is(err, config.ErrSeveralValues) {
		return fmt.Errorf("%w: %s", err, oneDirectory)
	} else if err != nil {
		return err
	}
	if a, b := values["local_storage.path"], values[destinationPath]; a != nil && b != nil &&
		fmt.Sprint(a) != fmt.Sprint(b) {
		return fmt.Errorf("snapshot_agent.local_storage.path differs from the path in backup_destinations: %s", oneDirectory)
	}
	for _, key := range slices.Sorted(maps.Keys(values)) {
		text := fmt.Sprint(values[key])
		name, known := backupKeys[key]
		switch {
		case !known && unusedBackupKey(key, text):
		case !known:
			return fmt.Errorf("snapshot_agent.%s is not supported: %s", key, backupRemedy(key))
		case !given[name]:
			if err := fs.Set(name, text); err != nil {
				return fmt.Errorf("snapshot_agent.%s: %w", key, err)
			}
		}
	}
	return nil
}
