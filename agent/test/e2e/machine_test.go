//go:build system && linux

package e2e

import (
	"bytes"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/test/testcluster"
	"concord/internal/test/need"
)

var longPlatforms = flag.Bool("long-platforms", false, "TestNomad and TestKubernetes also update and restart things")

const (
	// machineAddress is that of a machine of ownMachine, in a network that leads nowhere.
	machineAddress = "10.9.0.1"
	// machineProgram is the variable that names Concord there.
	machineProgram = "E2E_PROGRAM"
)

// ownMachine runs the test again with a network, mounts and processes of its own. There it returns Concord's program,
// and outside nothing. Platforms change the machine and leave processes behind, and all that ends with the test.
func ownMachine(t *testing.T, needs ...string) (concord string) {
	if concord = os.Getenv(machineProgram); concord != "" && os.Getpid() == 1 {
		prepareMachine(t)
		return concord
	}
	need.Programs(t, append(needs, "ip")...)
	need.Root(t)
	t.Parallel()
	cmd := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$", "-test.v", "-test.timeout=8m")
	flag.Visit(func(f *flag.Flag) {
		if !strings.HasPrefix(f.Name, "test.") {
			cmd.Args = append(cmd.Args, fmt.Sprintf("-%s=%s", f.Name, f.Value))
		}
	})
	cmd.Env = []string{machineProgram + "=" + testcluster.Program(t), "PATH=" + os.Getenv("PATH"),
		"HOME=/run", "TMPDIR=/run"}
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET | syscall.CLONE_NEWPID,
		Unshareflags: syscall.CLONE_NEWNS}
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState == nil {
		need.Missing(t, "root", "this machine lets nobody make namespaces: %v", err)
	}
	require.NoError(t, err, "%s", out)
	if bytes.Contains(out, []byte("--- SKIP: "+t.Name()+" ")) {
		need.Missing(t, "root", "the machine could not be set up\n%s", out)
	}
	t.Logf("%s", out)
	return ""
}

// prepareMachine makes /run an empty folder in memory, and hides the control groups, which are not its own.
func prepareMachine(t *testing.T) {
	out, err := exec.Command("sh", "-ec", `mount -t proc proc /proc; mount -t tmpfs run /run
		! mountpoint -q /sys/fs/cgroup || umount -l /sys/fs/cgroup
		ip link set lo up; ip link add lan up type bridge; ip link set lan address 02:00:00:00:00:01
		ip address add `+machineAddress+`/24 dev lan`).CombinedOutput()
	if err != nil {
		need.Missing(t, "root", "this machine allows no mounts or no bridges: %s", out)
	}
}

// command runs a program that has to succeed, and returns its output.
func command(t *testing.T, name string, args ...string) string {
	t.Helper()
	var complaints bytes.Buffer
	cmd := exec.Command(name, args...)
	cmd.Stderr = &complaints
	out, err := cmd.Output()
	require.NoError(t, err, "%s %v: %s%s", name, args, out, &complaints)
	return string(out)
}

// background runs another program than Concord until the test ends. If that fails, it shows the end of the log.
func background(t *testing.T, name string, args ...string) {
	t.Helper()
	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	require.NoError(t, err)
	cmd := exec.Command(name, args...)
	cmd.Env = append(os.Environ(), "GOGC=400") // they start with less work
	cmd.Stdout, cmd.Stderr = log, log
	require.NoError(t, cmd.Start())
	t.Cleanup(func() {
		cmd.Process.Kill()
		cmd.Wait()
		log.Close()
		if text, _ := os.ReadFile(log.Name()); t.Failed() {
			t.Logf("--- log of %s %v\n%s", name, args, text[max(0, len(text)-6000):])
		}
	})
}

// putFile writes a file, with its folders, and returns its path.
func putFile(t *testing.T, path, text string) string {
	t.Helper()
	require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o755))
	require.NoError(t, os.WriteFile(path, []byte(text), 0o644))
	return path
}

// seldom is Eventually for platforms: they are slow to start on a busy machine, and each question costs them much.
func seldom(t *testing.T, what string, f func() (missing string)) {
	t.Helper()
	end := time.After(3 * testcluster.Patience)
	for missing := f(); missing != ""; missing = f() {
		select {
		case <-end:
			t.Fatalf("%s: %s", what, missing)
		case <-time.After(200 * time.Millisecond):
		}
	}
}
