package command

import (
	"archive/tar"
	"cmp"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"net/url"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"concord/agent/cli/client"
	"concord/internal/sys/sleep"
)

// minInterval and minCapture are the shortest interval and duration. Profiles of a shorter time say little.
const (
	minInterval = 5 * time.Second
	minCapture  = 10 * time.Second
)

// rhythm says how an answer of the agent ends.
type rhythm int

const (
	once    rhythm = iota // at once
	endless               // when the capture ends
	profile               // after the seconds that the request names
	again                 // at once; the request is repeated each interval
)

// debugParts are the files of an archive, with the requests for them. Their names are Consul's.
var debugParts = []struct {
	target, file, path string
	query              url.Values
	rhythm             rhythm
}{
	{"agent", "agent.json", "/v1/agent/self", nil, once},
	{"host", "host.json", "/v1/agent/host", nil, once},
	{"members", "members.json", "/v1/agent/members", url.Values{"wan": {"1"}}, once},
	{"metrics", "metrics.json", "/v1/agent/metrics/stream", nil, endless},
	{"logs", "consul.log", "/v1/agent/monitor", url.Values{"loglevel": {"DEBUG"}}, endless},
	{"pprof", "profile.prof", "/debug/pprof/profile", nil, profile},
	{"pprof", "trace.out", "/debug/pprof/trace", nil, profile},
	{"pprof", "heap.prof", "/debug/pprof/heap", nil, again},
	{"pprof", "goroutine.prof", "/debug/pprof/goroutine", nil, again},
}

// place is an agent whose answers are captured, with the folder for them in the archive.
type place struct {
	api    *client.Client
	folder string
}

// capture is a debugging archive in the making.
type capture struct {
	c                  *call
	dir                string // becomes dir.tar.gz if archived
	archived           bool
	interval, duration time.Duration
	targets            list
	also               list // addresses of other agents
	places             []place

	mu     sync.Mutex
	files  int
	failed []string
}

func debug(flags *flag.FlagSet) func(*call) error {
	var d capture
	flags.DurationVar(&d.interval, "interval", 30*time.Second, "Interval between profile captures.")
	flags.DurationVar(&d.duration, "duration", 5*time.Minute, "The total time to record information.")
	flags.StringVar(&d.dir, "output", "",
		"Path of the archive, without .tar.gz; by default consul-debug-TIME in the working directory.")
	flags.BoolVar(&d.archived, "archive", true, "Compress the output directory into an archive.")
	flags.Var(&d.also, "also", "HTTP address of another agent to capture from, such as 10.0.0.2:8500. Its files go "+
		"into a directory with its name. Can be repeated.")
	flags.Var(&d.targets, "capture",
		"What to capture: agent, host, members, metrics, logs or pprof; by default all. Can be repeated.")
	return func(c *call) error {
		if len(c.args) > 0 {
			return badUsage("==> debug: Too many arguments provided, expected 0")
		}
		d.c = c
		version, err := d.prepare()
		if err != nil {
			return fmt.Errorf("==> Capture validation failed: %w", err)
		}
		ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
		defer stop()
		c.ui.Output("==> Starting debugger and capturing static information...")
		for _, row := range [][2]any{{"Agent Version", version}, {"Interval", d.interval}, {"Duration", d.duration},
			{"Output", d.output()},
			{"Capture", strings.Join(d.targets, ", ")}} {
			c.ui.Output(fmt.Sprintf("%18s: '%v'", row[0], row[1]))
		}
		return d.run(ctx, version)
	}
}

func (d *capture) output() string {
	if d.archived {
		return d.dir + ".tar.gz"
	}
	return d.dir
}

// prepare checks the flags, and that the agent answers. It returns the agent's version.
func (d *capture) prepare() (version string, err error) {
	var all list
	for _, p := range debugParts {
		all = append(all, p.target)
	}
	all = slices.Compact(all)
	if len(d.targets) == 0 {
		d.targets = all
	}
	d.dir = filepath.Clean(cmp.Or(d.dir, "consul-debug-"+time.Now().UTC().Format("2006-01-02T15-04-05Z")))
	var self struct{ Config struct{ Version string } }
	if err := d.c.api.Get("/v1/agent/self", nil, &self); err != nil {
		return "", fmt.Errorf("error querying target agent: %w. verify connectivity and agent address", err)
	}
	switch unknown := slices.IndexFunc(d.targets, func(t string) bool { return !slices.Contains(all, t) }); {
	case d.duration < minCapture:
		return "", fmt.Errorf("duration must be longer than %v", minCapture)
	case d.interval < minInterval:
		return "", fmt.Errorf("interval must be longer than %v", minInterval)
	case d.duration < d.interval:
		return "", fmt.Errorf("duration (%v) must be longer than interval (%v)", d.duration, d.interval)
	case unknown >= 0:
		return "", fmt.Errorf("target not found: %s", d.targets[unknown])
	}
	if err := d.findPlaces(); err != nil {
		return "", err
	}
	for _, path := range []string{d.dir, d.output()} {
		if _, err := os.Lstat(path); err == nil {
			return "", fmt.Errorf("%s already exists: choose another path with -output", path)
		}
	}
	return self.Config.Version, os.MkdirAll(d.dir, 0o700)
}

// findPlaces connects to all agents, and asks the others for their names.
func (d *capture) findPlaces() error {
	d.places = []place{{api: d.c.api}}
	for _, addr := range d.also {
		options := d.c.http
		options.Addr = addr
		api, err := client.New(options)
		var self struct{ Config struct{ NodeName string } }
		if err == nil {
			err = api.Get("/v1/agent/self", nil, &self)
		}
		if err != nil {
			return fmt.Errorf("error querying the agent at %s: %w", addr, err)
		}
		folder := url.PathEscape(self.Config.NodeName)
		if folder == "" || slices.ContainsFunc(d.places, func(p place) bool { return p.folder == folder }) {
			folder = url.PathEscape(addr)
		}
		d.places = append(d.places, place{api, folder})
	}
	return nil
}

// run captures until the duration is over or ctx ends, and keeps what there is in both cases.
func (d *capture) run(ctx context.Context, version string) error {
	index, err := json.MarshalIndent(map[string]any{"AgentVersion": version, "Interval": d.interval.String(),
		"Duration": d.duration.String(), "Targets": d.targets}, "", "  ")
	if err == nil {
		err = os.WriteFile(filepath.Join(d.dir, "index.json"), index, 0o600)
	}
	if err != nil {
		return fmt.Errorf("==> Capture failed: %w", err)
	}
	for _, of := range d.places {
		if !slices.Contains(d.targets, "host") {
			break
		}
		if err := d.ports(ctx, of); err != nil {
			d.failed = append(d.failed, fmt.Sprintf("%s: %v", filepath.Join(of.folder, "ports.json"), err))
		}
	}
	var running sync.WaitGroup
	for _, p := range debugParts {
		for _, from := range d.places {
			if slices.Contains(d.targets, p.target) {
				running.Go(func() { d.part(ctx, from, p.file, p.path, p.query, p.rhythm) })
			}
		}
	}
	running.Wait()
	for _, text := range d.failed {
		d.c.ui.Warn("==> Unable to capture " + text)
	}
	if d.files == 0 {
		return errors.Join(errors.New("==> Capture failed: the agent returned none of the requested data"),
			os.RemoveAll(d.dir))
	}
	if d.archived {
		if err := pack(d.dir, d.output()); err != nil {
			return fmt.Errorf("==> Archive creation failed, the files remain in %s: %w", d.dir, err)
		}
		if err := os.RemoveAll(d.dir); err != nil {
			return fmt.Errorf("==> Saved debug archive, but failed to remove %s: %w", d.dir, err)
		}
	}
	d.c.ui.Output("==> Saved debug archive: " + d.output())
	return nil
}

// part makes one file, or one in the folder of each interval.
func (d *capture) part(ctx context.Context, from place, file, path string, query url.Values, r rhythm) {
	switch r {
	case profile:
		length := d.duration
		if strings.HasSuffix(path, "trace") { // which is large
			length = d.interval
		}
		query = url.Values{"seconds": {strconv.Itoa(max(1, int(length.Seconds())))}}
	case endless:
		var end context.CancelFunc
		ctx, end = context.WithTimeout(ctx, d.duration)
		defer end()
	case again:
		begin := time.Now()
		for ctx.Err() == nil && time.Since(begin) < d.duration {
			d.fetch(ctx, from, filepath.Join(time.Now().UTC().Format("2006-01-02T15-04-05Z"), file), path, query)
			sleep.For(ctx, min(d.interval, d.duration-time.Since(begin)))
		}
		return
	}
	d.fetch(ctx, from, file, path, query)
}

// fetch writes an answer into a file. An answer that only ctx ended is whole.
func (d *capture) fetch(ctx context.Context, from place, file, path string, query url.Values) {
	written, err := func() (int64, error) {
		body, err := from.api.Follow(ctx, path, query)
		if err != nil {
			return 0, err
		}
		defer body.Close()
		name := filepath.Join(d.dir, from.folder, file)
		if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
			return 0, err
		}
		f, err := os.OpenFile(name, os.O_CREATE|os.O_WRONLY|os.O_TRUNC, 0o600)
		if err != nil {
			return 0, err
		}
		n, err := io.Copy(f, body)
		return n, errors.Join(err, f.Close())
	}()
	d.mu.Lock()
	defer d.mu.Unlock()
	if written > 0 {
		d.files++
	}
	if err != nil && ctx.Err() == nil {
		d.failed = append(d.failed, fmt.Sprintf("%s: %v", filepath.Join(from.folder, filepath.Base(file)), err))
	}
}

// pack writes the files of a folder into a compressed archive, below the folder's name.
func pack(dir, path string) (err error) {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	zipped := gzip.NewWriter(f)
	out := tar.NewWriter(zipped)
	err = filepath.WalkDir(dir, func(name string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		text, err := os.Open(name)
		if err != nil {
			return err
		}
		defer text.Close()
		info, err := text.Stat()
		if err != nil {
			return err
		}
		inner, err := filepath.Rel(filepath.Dir(dir), name)
		if err != nil {
			return err
		}
		head := &tar.Header{Name: filepath.ToSlash(inner), Mode: 0o600, Size: info.Size(), ModTime: info.ModTime()}
		if err := out.WriteHeader(head); err != nil {
			return err
		}
		_, err = io.Copy(out, text)
		return err
	})
	if err = errors.Join(err, out.Close(), zipped.Close(), f.Sync(), f.Close()); err != nil {
		os.Remove(path)
	}
	return err
}
