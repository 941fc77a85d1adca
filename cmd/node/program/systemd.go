package program

import (
	"log"
	"time"

	systemd "github.com/coreos/go-systemd/v22/daemon"

	"concord/internal/logging"
)

// tellSystemd tells the service manager that started this agent, if there is one, how far the agent is. A unit of
// Type=notify is up when its agent is ready, that is, when all its ports are served.
func tellSystemd(state string) {
	if _, err := systemd.SdNotify(false, state); err != nil {
		log.Printf("failed to notify systemd of %q: %v", state, err)
	}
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
