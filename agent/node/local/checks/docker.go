package checks

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"concord/agent/node/local"
	"concord/catalog"
	"concord/internal/sys/subprocess"
)

// dockerProbe runs a program in a container, through the API of the Docker engine
// (https://docs.docker.com/reference/api/engine/#tag/Exec).
type dockerProbe struct {
	def    *local.CheckDefinition
	client *http.Client
	base   string
	err    error  // why the engine cannot be asked
	prefix string // of all paths, by the engine's version

	// The engine cannot kill a command. So while the last command hangs, the next waits for a pause that doubles.
	hung          string    // the path of that command, or ""
	pause, paused int       // in runs
	failingSince  time.Time // zero: the last run was not critical
}

// maxPause bounds the time for which a hung command keeps its check from trying again.
const maxPause = 5 * time.Minute

// newestAPI is the minor number of the newest version 1 of the engine's API that we know.
const newestAPI = 51

// version is the part of a path that names the version of the API. Engines refuse those that they do not know, and will
// refuse paths without one. Their answer to a ping has their own; one without it is older than versions.
func (p *dockerProbe) version(ctx context.Context) (string, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, p.base+"/_ping", nil)
	if err != nil {
		return "", err
	}
	resp, err := p.client.Do(req)
	if err != nil {
		return "", fmt.Errorf("the Docker engine does not answer: %w", err)
	}
	_ = resp.Body.Close()
	minor, ok := strings.CutPrefix(resp.Header.Get("Api-Version"), "1.")
	n, err := strconv.Atoi(minor)
	if !ok || err != nil {
		return "", nil
	}
	return fmt.Sprintf("/v1.%d", min(n, newestAPI)), nil
}

// maxReply bounds an answer of the engine in bytes, without a program's output.
const maxReply = 64 << 10

func newDocker(def *local.CheckDefinition, cfg *Config) probe {
	p := &dockerProbe{def: def, base: "http://docker"}
	transport := &http.Transport{DialContext: cfg.plain().DialContext, DisableKeepAlives: true,
		MaxResponseHeaderBytes: maxHeaderBytes}
	switch scheme, at, _ := strings.Cut(cfg.DockerHost, "://"); scheme {
	case "unix":
		transport.DialContext = func(ctx context.Context, _, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "unix", at)
		}
	case "tcp", "http":
		p.base = "http://" + at
	default:
		p.err = fmt.Errorf("DOCKER_HOST is %q: it must be unix://PATH or tcp://HOST:PORT", cfg.DockerHost)
	}
	p.client = &http.Client{Transport: transport}
	return p
}

func (p *dockerProbe) run(ctx context.Context) (status, output string) {
	began := time.Now()
	status, output, err := p.exec(ctx)
	if err != nil {
		status, output = catalog.HealthCritical, err.Error()
	}
	if status != catalog.HealthCritical {
		p.failingSince = time.Time{}
	} else if p.failingSince.IsZero() {
		p.failingSince = began
	}
	return status, output
}

// execState is the engine's answer about a program that it runs in a container.
type execState struct {
	ID       string `json:"Id"`
	Running  bool
	ExitCode *int
}

func (p *dockerProbe) exec(ctx context.Context) (status, output string, err error) {
	if p.err != nil {
		return "", "", p.err
	}
	if p.prefix, err = p.version(ctx); err != nil { // another engine may have started since the last check
		return "", "", err
	}
	if p.pauses(ctx) {
		return "", "", errors.New("the check's last command still runs in the container: end it, and give it its own timeout")
	}
	var made execState
	request := map[string]any{"AttachStdout": true, "AttachStderr": true, "Cmd": p.def.Args}
	path := "/containers/" + url.PathEscape(p.def.DockerContainerID) + "/exec"
	if err := p.call(ctx, http.MethodPost, path, request, &made); err != nil {
		return "", "", err
	}
	out := subprocess.Tail{Max: p.def.OutputMaxSize}
	at := "/exec/" + url.PathEscape(made.ID)
	err = p.call(ctx, http.MethodPost, at+"/start", map[string]any{"Detach": false, "Tty": false}, &out)
	code := 0
	if err == nil {
		code, err = p.awaitExit(ctx, at)
	}
	if err == nil {
		p.hung = ""
		return exitStatus(code), captured(&out), nil
	}
	if p.noteHang(at); ctx.Err() != nil { // the command may also run on after its output has broken off
		return catalog.HealthCritical, timedOut(p.def, &out), nil
	}
	return "", "", err
}

// awaitExit returns a command's exit code. The engine may end the output while the command still runs.
func (p *dockerProbe) awaitExit(ctx context.Context, at string) (int, error) {
	for wait := 10 * time.Millisecond; ; wait = min(2*wait, time.Second) {
		var state execState
		switch err := p.call(ctx, http.MethodGet, at+"/json", nil, &state); {
		case err != nil:
			return 0, err
		case !state.Running && state.ExitCode != nil:
			return *state.ExitCode, nil
		}
		select {
		case <-ctx.Done():
			return 0, ctx.Err()
		case <-time.After(wait):
		}
	}
}

// noteHang plans the pause. A single command that hangs causes none.
func (p *dockerProbe) noteHang(at string) {
	if p.hung == "" {
		p.pause = 0
	} else {
		p.pause = min(max(1, 2*p.pause), max(0, int(maxPause/max(p.def.Interval, time.Second))-1))
	}
	p.hung, p.paused = at, 0
}

// pauses tells whether this run starts no command. If the engine knows of no hung command, the pauses start over.
func (p *dockerProbe) pauses(ctx context.Context) bool {
	var last execState
	if p.hung == "" || p.call(ctx, http.MethodGet, p.hung+"/json", nil, &last) != nil || !last.Running {
		p.hung = ""
		return false
	}
	p.paused++
	return p.paused <= p.pause && !p.nearsDeregistration()
}

// nearsDeregistration tells whether the next run may come too late to keep the service. A run without a command is no
// evidence that the service is dead.
func (p *dockerProbe) nearsDeregistration() bool {
	period := p.def.DeregisterCriticalServiceAfter
	return period > 0 && p.def.ServiceID != "" && time.Since(p.failingSince) >= period-2*p.def.Interval
}

// call asks the engine. The answer is JSON, or the output of a program if it goes to a Tail.
func (p *dockerProbe) call(ctx context.Context, method, path string, body, answer any) error {
	text, err := json.Marshal(body)
	if err != nil {
		return err
	}
	req, err := http.NewRequestWithContext(ctx, method, p.base+p.prefix+path, bytes.NewReader(text))
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", "application/json")
	resp, err := p.client.Do(req)
	if err != nil {
		return fmt.Errorf("the Docker engine does not answer: %w", err)
	}
	defer func() { _ = resp.Body.Close() }()
	if resp.StatusCode >= 300 {
		var problem struct{ Message string }
		_ = json.NewDecoder(io.LimitReader(resp.Body, maxReply)).Decode(&problem)
		return fmt.Errorf("the Docker engine answers %s: %s", resp.Status, problem.Message)
	}
	if out, ok := answer.(*subprocess.Tail); ok {
		return demultiplex(resp.Body, out)
	}
	return json.NewDecoder(io.LimitReader(resp.Body, maxReply)).Decode(answer)
}

// demultiplex reads the output of a program. Each piece of it has a head of eight bytes: the stream, and at the end the
// length.
func demultiplex(from io.Reader, to io.Writer) error {
	for {
		var head [8]byte
		if _, err := io.ReadFull(from, head[:]); err == io.EOF {
			return nil
		} else if err != nil {
			return fmt.Errorf("the Docker engine broke off the output: %w", err)
		}
		if _, err := io.CopyN(to, from, int64(binary.BigEndian.Uint32(head[4:]))); err != nil {
			return fmt.Errorf("the Docker engine broke off the output: %w", err)
		}
	}
}
