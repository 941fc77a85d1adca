//go:build system && linux

package e2e

import (
	"encoding/json"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/test/testcluster"
	"concord/internal/ca"
	"concord/internal/test/need"
)

// awaitFinding runs the doctor until it finds something. Its exit code must say so.
func awaitFinding(t *testing.T, p *testcluster.Agent, name string, args ...string) {
	t.Helper()
	testcluster.Eventually(t, "the doctor finds "+name, func() string {
		out, code := p.Run(append([]string{"doctor", "-json"}, args...)...)
		var found []struct{ Name, Severity, What, Remedy string }
		require.NoError(t, json.Unmarshal([]byte(out), &found), out)
		wrong := slices.ContainsFunc(found, func(f struct {
			Name, Severity, What,
			Remedy string
		}) bool {
			return f.Severity != "note"
		})
		require.Equal(t, wrong, code == 2, "exit code %d: %s", code, out)
		for _, f := range found {
			if f.Name == name {
				require.NotEmpty(t, f.What)
				require.NotEmpty(t, f.Remedy)
				return ""
			}
		}
		return out
	})
}

// startLimited starts a server that may open few files only, and whose certificate ends tomorrow.
func startLimited(t *testing.T) *testcluster.Agent {
	t.Helper()
	p := testcluster.NewAgent(t, "limited", map[string]any{"server": true, "bootstrap_expect": 1,
		"telemetry": scraped, "connect": map[string]any{"ca_config": map[string]any{"intermediate_cert_ttl": "720h",
			"root_cert_ttl": "1440h"}}})
	p.MaxFiles = 512
	then := time.Now().Add(-99 * ca.Day)
	authority, root, err := ca.New(ca.Root{CommonName: "CA", Valid: 1000 * ca.Day}, then)
	require.NoError(t, err)
	leaf, err := authority.Issue(ca.Leaf{CommonName: "server.dc1.consul", DNS: []string{"server.dc1.consul"}, Server: true,
		Client: true, Valid: 100 * ca.Day}, then)
	require.NoError(t, err)
	write(t, p, "ca.pem", string(root.Cert))
	write(t, p, "cert.pem", string(leaf.Cert))
	write(t, p, "key.pem", string(leaf.Key))
	testcluster.AddConfigFile(p, "tls.json", secured(p, nil))
	p.Start()
	p.WaitForLeader()
	return p
}

// TestDoctorSeesLimits: an agent may open few files, and its certificate ends tomorrow.
func TestDoctorSeesLimits(t *testing.T) {
	t.Parallel()
	p := startLimited(t)
	awaitFinding(t, p, "files-few")
	awaitFinding(t, p, "certificate-ends")
	awaitFinding(t, p, "root-ends")
	awaitFinding(t, p, "single-server")
}

// startPoor starts a server whose disk is small and slow, as far as this machine can do that: mounting needs the rights
// of root, and slow writes need strace. It writes all the time.
func startPoor(t *testing.T) (p *testcluster.Agent, faults []string) {
	t.Helper()
	p = testcluster.NewAgent(t, "poor", map[string]any{"server": true, "bootstrap_expect": 1, "telemetry": scraped})
	data := filepath.Join(p.Dir, "data")
	require.NoError(t, os.Mkdir(data, 0o700))
	if syscall.Mount("tmpfs", data, "tmpfs", 0, "size=300m") == nil {
		faults = append(faults, "disk-full")
		t.Cleanup(func() { syscall.Unmount(data, syscall.MNT_DETACH) })
	} else {
		need.PartMissing(t, "root", "this user may not mount a small disk")
	}
	if program := need.Optional(t, "strace"); program != "" {
		faults = append(faults, "disk-slow")
		p.Under = []string{program, "-D", "-f", "-qq", "--seccomp-bpf", "-o", os.DevNull, "-e", "trace=fsync,fdatasync", "-e",
			"inject=fsync,fdatasync:delay_exit=100000"}
	}
	p.Start()
	p.WaitForLeader()
	go func() {
		for n := 0; ; n++ {
			select {
			case <-p.Exited:
				return
			default:
				p.Try("PUT", "/v1/kv/busy", fmt.Sprint(n)) // at the end of the test it fails
			}
		}
	}()
	return p, faults
}

// TestDoctorSeesDisk: the disk of a server is almost full, and slow.
func TestDoctorSeesDisk(t *testing.T) {
	t.Parallel()
	p, faults := startPoor(t)
	for _, name := range faults {
		awaitFinding(t, p, name)
	}
}

// startUnheard starts a server, and a second one that gossip reaches over TCP alone, and Raft not at all.
func startUnheard(t *testing.T) (server *testcluster.Agent) {
	t.Helper()
	const key = "cg8StVXbQJ0gPvMd9o7yrg=="
	server = testcluster.NewAgent(t, "server-1", map[string]any{"server": true, "bootstrap_expect": 1, "encrypt": key,
		"telemetry": scraped})
	server.Start()
	server.WaitForLeader()
	join := []string{server.LANAddr()}

	// Others know this server by an address that takes gossip over TCP alone, and has no server port.
	deaf := testcluster.NewAgent(t, "deaf", map[string]any{"server": true, "encrypt": key, "advertise_addr": "127.0.0.2"})
	l, err := net.Listen("tcp", fmt.Sprintf("127.0.0.2:%d", deaf.LAN))
	require.NoError(t, err)
	t.Cleanup(func() { l.Close() })
	go passOn(l, deaf.LANAddr())
	testcluster.AddConfig(deaf, nil, join)
	deaf.Start()
	return server
}

// TestDoctorSeesNetwork: a firewall drops UDP. The finding rests on a counter, which agents in one process would share.
func TestDoctorSeesNetwork(t *testing.T) {
	t.Parallel()
	awaitFinding(t, startUnheard(t), "udp-lost")
}

// passOn connects each connection of a listener to an address, until the listener is closed.
func passOn(l net.Listener, to string) {
	for {
		in, err := l.Accept()
		if err != nil {
			return
		}
		out, err := net.Dial("tcp", to)
		if err != nil {
			in.Close()
			continue
		}
		for _, pair := range [][2]net.Conn{{in, out}, {out, in}} {
			go func() {
				defer pair[0].Close()
				defer pair[1].Close()
				io.Copy(pair[0], pair[1])
			}()
		}
	}
}
