package config

import (
	"time"

	"concord/agent/internal/logging"
)

func (b *builder) logKeys() []key {
	c := &b.out.Log
	f := &c.File
	return []key{
		{name: "log_level", to: &b.logLevel, def: when(b.dev, "DEBUG", "INFO"), flag: "log-level", shown: "Logging.LogLevel",
			reloads: true, zero: usual, help: "Log level: trace, debug, info, warn or error."},
		{name: "log_json", to: &c.JSON, flag: "log-json", shown: "Logging.LogJSON", help: "Log in JSON."},
		{name: "log_file", to: &f.Path, flag: "log-file", shown: "Logging.LogFilePath",
			help: "Also write the log to this file, or to consul.log if the path is a directory. Rotated files get a " +
				"timestamp in their name."},
		{name: "log_rotate_bytes", to: &f.MaxBytes, flag: "log-rotate-bytes", shown: "Logging.LogRotateBytes",
			help: "Rotate the log file after this many bytes; 0: never."},
		{name: "log_rotate_duration", to: &f.MaxAge, def: 24 * time.Hour, flag: "log-rotate-duration",
			shown: "Logging.LogRotateDuration", zero: usual, help: "Rotate the log file after this time."},
		{name: "log_rotate_max_files", to: &f.MaxFiles, flag: "log-rotate-max-files", shown: "Logging.LogRotateMaxFiles",
			help: "Number of rotated log files to keep; 0: all, -1: none."},
		{name: "enable_syslog", to: &b.syslog, flag: "syslog", shown: "Logging.EnableSyslog",
			help: "Also write the log to syslog."},
		{name: "syslog_facility", to: &c.Syslog, def: "LOCAL0", shown: "Logging.SyslogFacility", zero: usual,
			help: "Syslog facility."},
	}
}

func (b *builder) logs() {
	c := &b.out.Log
	var err error
	if c.Level, err = logging.ParseLevel(b.logLevel); err != nil {
		b.fail("%v", err)
	}
	if _, err := logging.ParseFacility(c.Syslog); err != nil {
		b.fail("syslog_facility: %v", err)
	}
	if !b.syslog {
		c.Syslog = ""
	} else if err := logging.CheckSyslog(); err != nil {
		b.failHere("enable_syslog: %v", err)
	}
}
