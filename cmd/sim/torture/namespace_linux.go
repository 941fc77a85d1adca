package torture

import (
	"fmt"
	"os"
	"os/exec"
	"syscall"
)

// namespaced returns a command in user and network namespaces of its own, where this user is root. They vanish with
// their last process, whatever happens.
func namespaced(name string, args ...string) *exec.Cmd {
	cmd := exec.Command(name, args...)
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags:  syscall.CLONE_NEWUSER | syscall.CLONE_NEWNET,
		UidMappings: []syscall.SysProcIDMap{{ContainerID: 0, HostID: os.Getuid(), Size: 1}},
		GidMappings: []syscall.SysProcIDMap{{ContainerID: 0, HostID: os.Getgid(), Size: 1}},
		Setpgid:     true, // it gets its signals from this process, not from the terminal
		Pdeathsig:   syscall.SIGTERM,
	}
	return cmd
}

// namespacesWork tells why the machine does not let this user build networks; nil if it does.
func namespacesWork() error {
	if _, err := exec.LookPath("nsenter"); err != nil {
		return err
	}
	for _, probe := range [][]string{{"link", "add", "probe", "type", "bridge"}, {"link", "add", "probe", "type", "veth"}} {
		if out, err := namespaced("ip", probe...).CombinedOutput(); err != nil {
			return fmt.Errorf("ip %v: %w %s", probe, err, out)
		}
	}
	return nil
}

// inOwnNetwork returns a command in a network namespace of its own. It ends when this process does.
func inOwnNetwork(name string) *exec.Cmd {
	cmd := exec.Command(name)
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET, Pdeathsig: syscall.SIGKILL, Setpgid: true}
	return cmd
}
