package command

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"concord/agent/cli"
	"concord/agent/cli/client"
	"concord/catalog"
)

var lockVerbs = []verb{{
	name: "lock", usage: "[options] PREFIX CHILD...", synopsis: "Runs a command while holding a lock",
	about: "Acquires a lock under a prefix of the KV store, runs a command, releases the lock, and exits with the " +
		"command's exit code. If the lock is lost, the command gets SIGTERM, and SIGKILL after 5 seconds, and the exit " +
		"code is 1. With -n above 1, the lock is a semaphore.",
	example: "lock -try=30s service/backup ./backup.sh", setup: lock}}

// lockFlags are the flags of the verb.
type lockFlags struct {
	limit, retries                         int
	name                                   string
	try, timeout                           time.Duration
	verbose, shell, passStdin, childStatus bool
}

func lock(fs *flag.FlagSet) func(*call) error {
	var f lockFlags
	fs.IntVar(&f.limit, "n", 1, "Maximum number of concurrent holders. All holders must use the same value.")
	fs.StringVar(&f.name, "name", "", "Name of the session; by default derived from the command and the prefix.")
	fs.DurationVar(&f.try, "try", 0, "How long to wait for another holder; 0: indefinitely. One attempt is always made.")
	fs.DurationVar(&f.timeout, "timeout", 0, "The same as -try.")
	fs.IntVar(&f.retries, "monitor-retry", 3,
		"Number of consecutive errors to tolerate while monitoring the lock, before it is considered lost.")
	fs.BoolVar(&f.verbose, "verbose", false, "Print each step.")
	fs.BoolVar(&f.shell, "shell", true, "Run the command in a shell.")
	fs.BoolVar(&f.passStdin, "pass-stdin", false, "Pass standard input to the command.")
	fs.BoolVar(&f.childStatus, "child-exit-code", false,
		"Exit with 2 if the command fails, whatever its exit code. With =false, exit with 0 then, as Consul does.")
	return func(c *call) error {
		switch {
		case f.limit <= 0:
			return errors.New("Lock holder limit must be positive")
		case len(c.args) < 2:
			return errors.New("Key prefix and child command must be specified")
		case f.try < 0 || f.timeout < 0:
			return errors.New("Timeout must be positive")
		case f.retries < 0:
			return errors.New("Number for 'monitor-retry' must be >= 0")
		}
		l := &locker{lockFlags: f, ui: c.ui, prefix: strings.Trim(c.args[0], "/"), child: c.args[1:]}
		fs.Visit(func(given *flag.Flag) { l.asConsul = l.asConsul || given.Name == "child-exit-code" })
		err := l.run(c.api)
		if l.stopped && err == exit(terminated) {
			endBySIGTERM()
		}
		return err
	}
}

// terminated is how shells report a process that SIGTERM has ended.
const terminated = 128 + int(syscall.SIGTERM)

// endBySIGTERM ends this process as the command has ended. systemd takes that for a clean stop, but not the exit code
// that stands for it. It returns if the system cannot do that.
func endBySIGTERM() {
	self, err := os.FindProcess(os.Getpid())
	if err == nil && self.Pid != 1 && self.Signal(syscall.SIGTERM) == nil { // the first process of a container is immune
		time.Sleep(signalLag)
	}
}

// These bound the wait for an agent that does not respond. The session's TTL then frees the lock.
const (
	// acquirePatience begins when -try has passed or a signal has come. It covers the last attempt and the cleanup.
	acquirePatience = client.AttemptGrace + 2*time.Second
	// releasePatience begins when the command has exited after a signal or the loss of the lock.
	releasePatience = 10 * time.Second
)

var errGaveUp = errors.New("Shutdown triggered or timeout during lock acquisition")

// locker is one run of the verb.
type locker struct {
	lockFlags
	ui     cli.UI
	prefix string
	child  []string

	asConsul bool // -child-exit-code is given, with either value
	stopped  bool // a signal has asked this process to end

	session *client.Session
	lock    client.Exclusion
}

func (l *locker) say(text string) {
	if l.verbose {
		l.ui.Output(text)
	}
}

func shutdownSignals() []os.Signal {
	if signal.Ignored(syscall.SIGHUP) { // as nohup does
		return []os.Signal{os.Interrupt, syscall.SIGTERM}
	}
	return []os.Signal{os.Interrupt, syscall.SIGTERM, syscall.SIGHUP}
}

// run runs the command under a session of its own.
func (l *locker) run(api *client.Client) error {
	signalled, stop := signal.NotifyContext(context.Background(), shutdownSignals()...)
	defer stop()
	defer func() { l.stopped = signalled.Err() != nil }()
	ctx, shutdown := context.WithCancel(signalled)
	defer shutdown()
	requests, cancel := context.WithCancelCause(context.Background())
	abandon := func() { cancel(errors.New("the agent did not respond in time")) }
	defer abandon()
	if err := l.acquire(ctx, api.Until(requests), abandon); err != nil {
		return err
	}
	code, aborted := l.runChild(ctx)
	if aborted != nil {
		shutdown()
	}
	defer client.After(ctx, releasePatience, abandon)()
	defer l.session.End() // if nobody hears it, the TTL ends the session
	switch err := l.release(); {
	case err != nil && errors.Is(aborted, client.ErrLost): // both say the same
		return err
	case err != nil || aborted != nil:
		return errors.Join(aborted, err)
	case code != 0 && l.childStatus:
		return exit(2)
	case code != 0 && !l.asConsul:
		return exit(code)
	}
	return nil
}

// acquire creates the session, and waits for the lock. If it fails, it leaves neither behind.
func (l *locker) acquire(ctx context.Context, api *client.Client, abandon func()) (err error) {
	if patience := cmp.Or(l.try, l.timeout); patience > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, patience)
		defer cancel()
	}
	defer client.After(ctx, acquirePatience, abandon)()
	if err := api.Get("/v1/agent/self", nil, new(any)); err != nil {
		return fmt.Errorf("Error querying Consul agent: %w", err)
	}
	behavior := catalog.BehaviorRelease
	if l.limit > 1 {
		behavior = catalog.BehaviorDelete
	}
	name := cmp.Or(l.name, fmt.Sprintf("lock for '%s' at '%s'", strings.Join(l.child, " "), l.prefix))
	if l.session, err = api.NewSession(name, behavior); err != nil {
		return fmt.Errorf("Lock acquisition failed: %w", err)
	}
	if l.limit > 1 {
		l.say(fmt.Sprintf("Setting up semaphore (limit %d) at prefix: %s", l.limit, l.prefix))
		l.lock = &client.Semaphore{Session: l.session, Prefix: l.prefix, Limit: l.limit, Retries: l.retries}
	} else {
		l.say("Setting up lock at path: " + l.prefix + "/.lock")
		l.lock = client.NewLock(l.session, l.prefix, l.retries)
	}
	l.say("Attempting lock acquisition")
	if err = l.lock.Acquire(ctx); err == nil {
		return nil
	}
	defer l.session.End()
	if ctx.Err() != nil && (errors.Is(err, context.Canceled) || errors.Is(err, context.Cause(ctx))) {
		return errGaveUp
	}
	return fmt.Errorf("Lock acquisition failed: %w", err)
}

// release fails unless the lock is still held. It is acquired only once, so it was then held all the time.
func (l *locker) release() error {
	if err := l.lock.Release(); err != nil {
		return fmt.Errorf("Lock release failed: %w", err)
	}
	switch err := l.lock.Clean(); {
	case errors.Is(err, client.ErrInUse):
		l.say("Cleanup aborted, lock in use")
	case err != nil:
		return fmt.Errorf("Lock cleanup failed: %w", err)
	default:
		l.say("Cleanup succeeded")
	}
	return nil
}
