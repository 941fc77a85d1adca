package program

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/hashicorp/go-hclog"

	"concord/agent/config"
)

// admissionTimeout is the environment variable by which a unit limits the wait for admission, which holds up the boot.
// TimeoutStartSec cannot do that, because it would also end a server that catches up. A flag would stop an earlier
// release from starting.
const admissionTimeout = "CONCORD_ADMISSION_TIMEOUT"

var (
	errInterrupted = errors.New("interrupted before this agent was admitted to the cluster")
	errNotAdmitted = errors.New("this agent was not admitted to the cluster in time (" + admissionTimeout + "): the log " +
		"has the reason, and the next start reads the join secret or the intro token again")
	errStillOut = errors.New("the configuration changed while joining, and this agent is not admitted to the new " +
		"cluster: start it again")
)

// enter lets the agent become a member of a closed cluster, or introduce itself to its servers. After that its
// configuration has what members know.
func (c *agentCommand) enter(rt config.Runtime, args []string, signals <-chan os.Signal, log hclog.Logger,
	con *console) (config.Runtime, error) {
	con.log.open()
	limit, err := unitsLimit()
	if err != nil {
		return rt, err
	}
	tellSystemd("STATUS=Waiting to be admitted to the cluster: " + awaited(rt))
	ctx, cancel := context.WithCancelCause(context.Background())
	defer cancel(nil)
	done, expired := make(chan error, 1), limit.start()
	go func() { done <- rt.Enter(ctx, log) }()
	for waits := true; waits; {
		select {
		case s := <-signals:
			if s != syscall.SIGHUP { // there is nothing to reload yet
				cancel(errInterrupted)
			}
		case <-expired:
			cancel(errNotAdmitted)
			if err = <-done; err != nil {
				tellSystemd("STATUS=Not admitted to the cluster in time: " + awaited(rt))
				adviseOnFailure(rt, log, err)
				return rt, errors.Join(context.Cause(ctx), limit.noteExpiry())
			}
			waits = false // it was admitted at the last moment
		case err = <-done:
			waits = false
		}
	}
	if errors.Is(context.Cause(ctx), errInterrupted) {
		return rt, errInterrupted
	}
	if err != nil {
		adviseOnFailure(rt, log, err)
		return rt, err
	}
	tellSystemd("STATUS=Admitted to the cluster, and starting")
	again, _, err := config.Load(args) // its warnings were shown already
	if err == nil && (again.JoinSecret != nil || again.Introduce) {
		err = errStillOut
	}
	return again, err
}

// awaited says what an admission needs. It quotes no setting, because all users can read the status of a unit.
func awaited(rt config.Runtime) string {
	const accepts = "a server in retry_join must accept the join secret"
	switch {
	case rt.Introduce:
		return "a server in auto_config.server_addresses must accept the intro token"
	case rt.Agent.Node.Expect > 0:
		return accepts + ", or all servers of a new cluster must start"
	}
	return accepts
}

// waitLimit ends a wait for admission. Its zero value never does.
type waitLimit struct {
	timeout time.Duration
	// note is a file that tells the next start that this one has expired; empty: the unit has no place for it.
	note string
}

func unitsLimit() (l waitLimit, err error) {
	text := os.Getenv(admissionTimeout)
	if text == "" {
		return l, nil
	}
	if l.timeout, err = time.ParseDuration(text); err != nil || l.timeout < 0 {
		return l, fmt.Errorf("%s is %q: set it to a duration such as 90s, or to 0 for no limit", admissionTimeout, text)
	}
	if folders := filepath.SplitList(os.Getenv("RUNTIME_DIRECTORY")); len(folders) > 0 {
		l.note = filepath.Join(folders[0], "not-admitted")
	}
	return l, nil
}

// start returns a channel that tells when the wait is over. A boot goes on only at a moment when none of its units is
// starting, so two agents that fail in turn would hold it up for good. Repeated waits therefore all end together, when
// the clock reaches a multiple of the timeout.
func (l waitLimit) start() <-chan time.Time {
	if l.timeout == 0 {
		return nil
	}
	end := time.Now().Add(l.timeout)
	if l.note != "" && os.Remove(l.note) == nil {
		end = end.Truncate(l.timeout)
	}
	return time.After(time.Until(end))
}

func (l waitLimit) noteExpiry() error {
	if l.note == "" {
		return nil
	}
	return os.WriteFile(l.note, nil, 0o600)
}
