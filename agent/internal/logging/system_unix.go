//go:build !windows

package logging

import (
	"log/syslog"
	"os"
)

// CheckSyslog returns an error on a system that cannot have a syslog.
func CheckSyslog() error { return nil }

func dialSyslog(facility int, tag string) (syslogWriter, error) {
	w, err := syslog.New(syslog.Priority(facility<<3)|syslog.LOG_INFO, tag)
	if err != nil {
		return nil, err
	}
	return w, nil
}

// openAppending opens or creates a file that may be renamed while it is open.
func openAppending(path string) (*os.File, error) {
	return os.OpenFile(path, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o640)
}
