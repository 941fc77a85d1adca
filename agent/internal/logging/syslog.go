package logging

import (
	"bytes"
	"fmt"
	"strings"
)

// facilities has the codes of RFC 5424, section 6.2.1.
var facilities = map[string]int{
	"KERN": 0, "USER": 1, "MAIL": 2, "DAEMON": 3, "AUTH": 4, "SYSLOG": 5, "LPR": 6, "NEWS": 7, "UUCP": 8, "CRON": 9,
	"AUTHPRIV": 10, "FTP": 11, "LOCAL0": 16, "LOCAL1": 17, "LOCAL2": 18, "LOCAL3": 19, "LOCAL4": 20, "LOCAL5": 21,
	"LOCAL6": 22, "LOCAL7": 23,
}

// syslogWriter is the Writer of log/syslog, which does not exist on Windows.
type syslogWriter interface {
	Err(line string) error
	Warning(line string) error
	Info(line string) error
	Debug(line string) error
}

// ParseFacility reads the name of a facility of syslog, in any case.
func ParseFacility(name string) (int, error) {
	p, ok := facilities[strings.ToUpper(name)]
	if !ok {
		return 0, fmt.Errorf("%q is not a syslog facility: use one such as LOCAL0 or DAEMON", name)
	}
	return p, nil
}

// Syslog gives each line of a log to the syslog of this machine, with the line's priority. It is used by one goroutine.
type Syslog struct {
	facility int
	tag      string
	to       syslogWriter // nil: there was none so far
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
		s.to, err = dialSyslog(s.facility, s.tag)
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
