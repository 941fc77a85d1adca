package program

import (
	"log"
	"os"
	"time"

	systemd "github.com/coreos/go-systemd/v22/daemon"
	"github.com/hashicorp/go-hclog"

	"concord/agent/daemon"
	"concord/agent/internal/logging"
)

// tellSystemd tells the service manager that started this agent, if there is one, how far the agent is. A unit of
// Type=notify is up when its agent is ready.
func tellSystemd(state string) {
	if _, err := systemd.SdNotify(false, state); err != nil {
		log.Printf("failed to notify systemd of %q: %v", state, err)
	}
}

// awaitVote is the environment variable by which a unit asks that a server is ready only when it votes.
const awaitVote = "CONCORD_AWAIT_VOTE"

// readiness returns a channel that is closed when an agent that serves its ports is ready.
func readiness(p *daemon.Agent, server bool, log hclog.Logger) <-chan struct{} {
	ready := make(chan struct{})
	if !server || os.Getenv(awaitVote) != "1" {
		close(ready)
		return ready
	}
	tellSystemd("STATUS=Waiting until this server votes: see 'concord operator autopilot state'")
	go func() {
		voter := p.AwaitVote()
		select {
		case <-p.Done():
		default:
			log.Info("agent: ready", "voter", voter)
			close(ready)
		}
	}()
	return ready
}

// reloading reports a reload while it lasts, and how it ended. The units wait for another status.
func reloading(reload func() error) error {
	tellSystemd(systemd.SdNotifyReloading + "\n" + systemd.SdNotifyMonotonicUsec())
	err := reload()
	status := "Settings were read at "
	if err != nil {
		status = "Settings were refused at "
	}
	status += time.Now().Format(time.StampMicro)
	if err != nil {
		status += ": " + logging.OneLine(err.Error())
	}
	tellSystemd(systemd.SdNotifyReady + "\nSTATUS=" + status)
	return err
}
