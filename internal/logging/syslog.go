package logging

import (
	"bytes"
	"fmt"
	"log/syslog"
	"strings"
)

var facilities = map[string]syslog.Priority{
	"KERN": syslog.LOG_KERN, "USER": syslog.LOG_USER, "MAIL": syslog.LOG_MAIL, "DAEMON": syslog.LOG_DAEMON,
	"AUTH":   syslog.LOG_AUTH,
	"SYSLOG": syslog.LOG_SYSLOG, "LPR": syslog.LOG_LPR, "NEWS": syslog.LOG_NEWS, "UUCP": syslog.LOG_UUCP,
	"CRON":     syslog.LOG_CRON,
	"AUTHPRIV": syslog.LOG_AUTHPRIV, "FTP": syslog.LOG_FTP, "LOCAL0": syslog.LOG_LOCAL0, "LOCAL1": syslog.LOG_LOCAL1,
	"LOCAL2": syslog.LOG_LOCAL2,
	"LOCAL3": syslog.LOG_LOCAL3, "LOCAL4": syslog.LOG_LOCAL4, "LOCAL5": syslog.LOG_LOCAL5, "LOCAL6": syslog.LOG_LOCAL6,
	"LOCAL7": syslog.LOG_LOCAL7,
}

// ParseFacility reads the name of a facility of syslog, in any case.
func ParseFacility(name string) (syslog.Priority, error) {
	p, ok := facilities[strings.ToUpper(name)]
	if !ok {
		return 0, fmt.Errorf("%q is not a syslog facility: use one such as LOCAL0 or DAEMON", name)
	}
	return p, nil
}

// Syslog gives each line of a log to the syslog of this machine, with the line's priority. It is used by one goroutine.
type Syslog struct {
	facility syslog.Priority
	tag      string
	to       *syslog.Writer // nil: there was none so far
}

// NewSyslog returns a writer to a facility. An error says that no syslog runs yet; each write tries again.
func NewSyslog(facility, tag string) (*Syslog, error) {
	p, err := ParseFacility(facility)
	if err != nil {
		return nil, err
	}
	s := &Syslog{facility: p, tag: tag}
	return s, s.connect()
}

func (s *Syslog) connect() (err error) {
	if s.to == nil {
		s.to, err = syslog.New(s.facility|syslog.LOG_INFO, s.tag)
	}
	return err
}

func (s *Syslog) Write(p []byte) (int, error) {
	if err := s.connect(); err != nil {
		return 0, err
	}
	for line := range bytes.Lines(p) {
		if err := s.say(string(bytes.TrimSpace(line))); err != nil {
			return 0, err
		}
	}
	return len(p), nil
}

func (s *Syslog) say(line string) error {
	switch {
	case strings.Contains(line, "[ERROR]") || strings.Contains(line, `"@level":"error"`):
		return s.to.Err(line)
	case strings.Contains(line, "[WARN]") || strings.Contains(line, `"@level":"warn"`):
		return s.to.Warning(line)
	case strings.Contains(line, "[INFO]") || strings.Contains(line, `"@level":"info"`):
		return s.to.Info(line)
	}
	return s.to.Debug(line)
}
