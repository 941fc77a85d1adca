package torture

import (
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync/atomic"
	"syscall"
	"time"

	"concord/agent/test/agentproc"
)

// state is what the nemesis has done to a server.
type state uint8

const (
	down state = iota
	up
	paused
)

// server is one process of the cluster. The nemesis alone starts, pauses and ends it.
type server struct {
	agentproc.Process
	place  place
	args   []string
	lines  *lines
	state  state
	mayEnd *atomic.Bool  // it is no crash if the present process ends
	judged chan struct{} // closed when the watch knows whether the process has crashed
}

// prepareServer gives a server its folder and its log.
func prepareServer(name, dir string, p place, program program, watch *watch) (*server, error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	log, err := os.Create(filepath.Join(dir, "log"))
	if err != nil {
		return nil, err
	}
	s := &server{Process: agentproc.Process{Name: name, Dir: dir}, place: p,
		lines: &lines{server: name, file: log, watch: watch}}
	s.args = slices.Concat(p.enter, []string{program.Path, "agent", "-config-file", s.configFile()})
	return s, nil
}

func (s *server) configFile() string { return filepath.Join(s.Dir, "agent.json") }

// newServer prepares and configures a server without starting it.
func newServer(i int, dir string, program program, n *network, watch *watch, hostile bool) (*server, error) {
	p := n.places[i]
	s, err := prepareServer(fmt.Sprintf("server-%d", i+1), dir, p, program, watch)
	if err != nil {
		return nil, err
	}
	var join []string
	for j, other := range n.places {
		if j != i {
			join = append(join, fmt.Sprintf("%s:%d", other.bind, other.LAN))
		}
	}
	config := agentproc.Config(s.Name, dir, p.bind, p.Ports)
	maps.Copy(config, map[string]any{
		"datacenter": "dc1", "server": true, "bootstrap_expect": len(n.places), "client_addr": p.client,
		"retry_join": join, "log_level": "info", "disable_update_check": true,
		// Servers that the nemesis stops come back, so removing them gains nothing. A stranger's claims must not remove any.
		"autopilot": map[string]any{"server_stabilization_time": "1s", "cleanup_dead_servers": hostile},
	})
	if err = agentproc.WriteJSON(s.configFile(), config); err == nil && program.refuses(s.configFile()) {
		delete(config["ports"].(map[string]any), "grpc_tls") // Consul has it since 1.14
		err = agentproc.WriteJSON(s.configFile(), config)
	}
	return s, err
}

// start starts the process. If it ends by itself, the watch hears of it.
func (s *server) start() error {
	cmd := exec.Command(s.args[0], s.args[1:]...)
	cmd.Stdout = s.lines
	if err := s.Start(cmd); err != nil {
		return fmt.Errorf("start %s: %w", s.Name, err)
	}
	exited, mayEnd, judged := s.Exited, new(atomic.Bool), make(chan struct{})
	s.state, s.mayEnd, s.judged = up, mayEnd, judged
	go func() {
		defer close(judged)
		if <-exited; !mayEnd.Load() {
			s.lines.watch.crashed(fmt.Sprintf("%s ended by itself (%v)", s.Name, cmd.ProcessState))
		}
	}()
	return nil
}

// kill ends the process at once, like a power failure.
func (s *server) kill() { s.end(syscall.SIGKILL) }

// terminate asks the process to end, and kills it if that takes too long.
func (s *server) terminate() { s.end(syscall.SIGTERM) }

// endPatience is how long a process may take to end when asked to.
const endPatience = 15 * time.Second

func (s *server) end(signal syscall.Signal) {
	if s.state == down {
		return
	}
	s.mayEnd.Store(true)
	if !s.End(signal, endPatience) {
		s.lines.watch.crashed(fmt.Sprintf("%s did not end within %v of %v", s.Name, endPatience, signal))
		s.End(syscall.SIGABRT, endPatience) // its log then says what each goroutine waits for
		s.Kill()
	}
	<-s.judged
	s.state = down
	s.lines.watch.role(s.Name, "down", "not running")
}

func (s *server) pause() {
	s.Freeze()
	s.state = paused
}

func (s *server) resume() {
	s.Resume()
	s.state = up
}

// url is where the server's HTTP API is.
func (s *server) url(path string) string {
	return fmt.Sprintf("http://%s:%d%s", s.place.client, s.place.HTTP, path)
}

// close ends the process and its log.
func (s *server) close() {
	s.kill()
	s.lines.file.Close()
}
