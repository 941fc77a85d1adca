package command

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"strings"
	"sync"
	"syscall"
	"time"

	"concord/agent/cli/client"
	"concord/internal/sys/subprocess"
	"concord/internal/sys/subprocess/watchdog"
)

const (
	// killPatience is how long a command may take to end by itself.
	killPatience = 5 * time.Second
	// signalLag is how much later than the command this process may handle a signal from the terminal, on a busy host.
	signalLag = time.Second
)

// runChild runs the command until it exits, the lock is lost, or ctx ends. It returns the exit code as a shell
// would, and why the command was skipped, or terminated for the sake of the lock.
func (l *locker) runChild(ctx context.Context) (code int, aborted error) {
	l.say("Starting handler")
	if ctx.Err() != nil {
		return 0, errGaveUp
	}
	if l.session.Lease() <= 0 { // printing can block for any time
		return 0, fmt.Errorf("Lock acquisition failed: %w", client.ErrNotRenewed)
	}
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, shutdownSignals()...)
	defer signal.Stop(signals)
	cmd := l.command()
	release, err := cmd.Start()
	if err != nil {
		l.ui.Error("Error starting handler: " + err.Error())
		return notStarted, nil
	}
	err, lost := l.supervise(ctx, cmd, signals)
	if expired := release(); expired {
		lost = fmt.Errorf("%w while this process was stopped", client.ErrNotRenewed)
	}
	if err != nil {
		l.ui.Error("Error running handler: " + err.Error())
	}
	if lost != nil {
		aborted = fmt.Errorf("Lock considered lost, so the command was terminated: %w", lost)
	}
	return exitCodeOf(err), aborted
}

// notStarted is the exit code of shells for a command that they do not find.
const notStarted = 127

// exitCodeOf takes the result of waiting for a command.
func exitCodeOf(result error) int {
	ended, ok := errors.AsType[*exec.ExitError](result)
	switch {
	case result == nil:
		return 0
	case !ok:
		return 1
	}
	if status := ended.Sys().(syscall.WaitStatus); status.Signaled() {
		return 128 + int(status.Signal())
	}
	return ended.ExitCode()
}

// supervise waits for the command, and terminates it if the lock is lost or ctx ends.
func (l *locker) supervise(ctx context.Context, cmd *watchdog.Cmd, signals chan os.Signal) (result, lost error) {
	running, exited := context.WithCancel(context.Background())
	undisturbed, disturb := context.WithCancel(running)
	defer context.AfterFunc(ctx, disturb)()
	var wg sync.WaitGroup
	wg.Go(func() {
		defer exited()
		result = cmd.Command.Wait()
	})
	lost = l.lock.Watch(undisturbed)
	if lost == nil && cmd.Command.Foreground {
		// The terminal's signals also reach the command, whose first process may exit before ctx ends.
		lost = l.awaitExit(ctx, cmd, signalLag)
	}
	signal.Stop(signals) // delivers a signal that is under way
	close(signals)
	received := <-signals
	if lost == nil && received == os.Interrupt && cmd.Command.Foreground {
		// SIGTERM would break off the cleanup that Ctrl-C has begun.
		lost = l.awaitExit(context.Background(), cmd, killPatience)
	}
	switch {
	case lost != nil:
		wg.Go(cmd.End) // does not wait for the message, which a full pipe blocks
		l.say("Lock lost, killing child")
	case ctx.Err() != nil || received != nil:
		wg.Go(cmd.End)
		l.say("Shutdown triggered, killing child")
	default:
		if cmd.Command.ProcessState.ExitCode() < 0 { // a killed shell leaves its program running
			cmd.End()
		}
		l.say("Child terminated, releasing lock")
	}
	wg.Wait()
	return result, lost
}

// awaitExit waits for all processes of the command, because a wrapper such as flock exits before its child. It returns
// earlier if the lock is lost, ctx ends, or patience has passed.
func (l *locker) awaitExit(ctx context.Context, cmd *watchdog.Cmd, patience time.Duration) (lost error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	var wg sync.WaitGroup
	wg.Go(func() {
		defer cancel()
		cmd.Await(ctx)
	})
	lost = l.lock.Watch(ctx)
	cancel()
	wg.Wait()
	return lost
}

func (l *locker) command() *watchdog.Cmd {
	args := l.child
	if l.shell {
		args = subprocess.Shell(strings.Join(args, " "))
	}
	cmd := subprocess.Command(context.Background(), 0, args...)
	cmd.Env = append(os.Environ(), "CONSUL_LOCK_HELD=true")
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	if l.passStdin {
		cmd.Stdin = os.Stdin
	}
	return &watchdog.Cmd{Command: cmd, Patience: killPatience, Lease: l.session.Lease, Unwatched: func(err error) {
		l.ui.Warn("The child will keep running if this process is killed or stopped: " + err.Error())
	}}
}
