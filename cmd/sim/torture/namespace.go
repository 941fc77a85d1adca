package torture

import (
	"errors"
	"os"
	"os/exec"
	"os/signal"
	"syscall"
)

// insideVar tells this process that it runs in a network namespace of its own, and which programs it tortures.
const insideVar = "CONCORD_TORTURE_INSIDE"

// enterNamespace runs this program again with the arguments, in namespaces, passes signals on and returns its exit
// code.
func enterNamespace(programs string, args []string) (int, error) {
	self, err := os.Executable()
	if err != nil {
		return 0, err
	}
	cmd := namespaced(self, append([]string{"torture"}, args...)...)
	cmd.Env = append(os.Environ(), insideVar+"="+programs)
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	signals := make(chan os.Signal, 4)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	defer signal.Stop(signals)
	if err := cmd.Start(); err != nil {
		return 0, err
	}
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }()
	for {
		select {
		case s := <-signals:
			cmd.Process.Signal(s)
		case err := <-ended:
			if exit := (*exec.ExitError)(nil); errors.As(err, &exit) && exit.Exited() {
				return exit.ExitCode(), nil
			}
			return 0, err
		}
	}
}
