// Package expiry judges when certificates end, for an agent's log, its API and the doctor.
package expiry

import (
	"cmp"
	"crypto/x509"
	"errors"
	"math"
	"slices"
	"time"

	"concord/internal/ca"
)

// Config has the keys of telemetry.certificate. The thresholds are days before a certificate's end.
type Config struct {
	Log                     bool
	Critical, Warning, Info int
	// OnlyManual keeps certificates out of the log that the cluster replaces by itself.
	OnlyManual bool
}

// Validate tells why the thresholds make no sense.
func (c Config) Validate() error {
	if min(c.Critical, c.Warning, c.Info) < 0 {
		return errors.New("telemetry.certificate: a threshold cannot be negative")
	}
	return nil
}

// Types of certificates.
const (
	Authority = "ca"
	Agent     = "agent"
	Leaf      = "leaf"
	Gateway   = "gateway"
)

// Subtypes of those of the Authority.
const (
	Root         = "root"
	Intermediate = "intermediate"
)

// Severities of an end.
const (
	Info     = "INFO"
	Warning  = "WARNING"
	Critical = "CRITICAL"
)

// Certificate is one that an agent or its cluster depends on.
type Certificate struct {
	ID      string `json:"id"`                // consists of type, subtype and name
	Name    string `json:"name"`              // that of its service, config entry or node
	Type    string `json:"type"`              // one of ca, agent, leaf and gateway
	Subtype string `json:"subtype"`           // its purpose, such as root, intermediate or https
	Subject string `json:"subject,omitempty"` // its subject name
	Signer  string `json:"issuer,omitempty"`  // its issuer
	Path    string `json:"path,omitempty"`    // the file that contains it

	NotAfter      time.Time `json:"not_after"`
	DaysRemaining int       `json:"days_remaining"`
	// Seconds until it expires; negative once it has.
	SecondsRemaining int64 `json:"seconds_remaining"`
	// Severity is CRITICAL, WARNING or INFO. That of a certificate which is renewed in time is always INFO.
	Severity      string `json:"severity"`
	AutoRenewable bool   `json:"auto_renewable"` // whether the cluster renews it automatically
	// Why the agent could not renew it.
	RenewalFailure *Failure `json:"renewal_failure,omitempty"`

	life time.Duration
}

// Failure is about the tries to renew a certificate since the last one that worked.
type Failure struct {
	Reason      string    `json:"failure_reason"` // one of rate_limited, denied and error
	Count       int       `json:"failure_count"`  // the number of attempts
	LastAttempt time.Time `json:"last_attempt"`   // the time of the last attempt
	// The number of consecutive attempts that were rate-limited.
	RateLimits int `json:"consecutive_rate_limits"`
}

// Of describes a certificate.
func Of(kind, subtype, name string, cert *x509.Certificate) Certificate {
	return Certificate{ID: kind + "/" + subtype + "/" + name, Name: name, Type: kind, Subtype: subtype,
		Subject: cert.Subject.String(), Signer: cert.Issuer.String(), NotAfter: cert.NotAfter,
		life: cert.NotAfter.Sub(cert.NotBefore)}
}

// Days are the whole days until an end, and below 0 after it.
func Days(end, now time.Time) int {
	return int(math.Floor(float64(end.Unix()-now.Unix()) / ca.Day.Seconds()))
}

// inTime tells that a certificate will be replaced by itself, as far as anybody knows. Services ask for theirs after
// nine tenths of its life at the latest, and for a Failure. All others are replaced after three quarters.
func (c *Certificate) inTime(now time.Time) bool {
	if c.Type == Leaf {
		return c.RenewalFailure == nil
	}
	return c.AutoRenewable && c.NotAfter.Sub(now) > c.life/5
}

// Report is the answer of /v1/agent/metrics/certificates.
type Report struct {
	Certificates []Certificate `json:"certificates"` // sorted by expiry
	Summary      Summary       `json:"summary"`      // counts of the certificates
	Thresholds   Thresholds    `json:"thresholds"`   // the thresholds of `telemetry.certificate`
}

// Summary counts certificates.
type Summary struct {
	Total      int            `json:"total"`       // all certificates
	BySeverity map[string]int `json:"by_severity"` // the count for each severity
	ByType     map[string]int `json:"by_type"`     // the count for each type
	// The number of certificates whose renewal fails.
	Failing int `json:"total_with_failures"`
}

// Thresholds are days before an end.
type Thresholds struct {
	CriticalDays int `json:"critical_days"` // days before expiry at which a certificate becomes CRITICAL
	WarningDays  int `json:"warning_days"`  // days before expiry at which a certificate becomes WARNING
}

// Judge fills in what depends on the time.
func (c Config) Judge(all []Certificate, now time.Time) Report {
	r := Report{Certificates: append([]Certificate{}, all...), Thresholds: Thresholds{c.Critical, c.Warning},
		Summary: Summary{Total: len(all), BySeverity: map[string]int{}, ByType: map[string]int{}}}
	for i := range r.Certificates {
		one := &r.Certificates[i]
		one.DaysRemaining, one.SecondsRemaining = Days(one.NotAfter, now), one.NotAfter.Unix()-now.Unix()
		switch one.Severity = Info; {
		case one.inTime(now):
		case one.DaysRemaining < c.Critical:
			one.Severity = Critical
		case one.DaysRemaining < c.Warning, one.Subtype == Root && one.DaysRemaining < c.Info: // all services need it
			one.Severity = Warning
		}
		r.Summary.BySeverity[one.Severity]++
		r.Summary.ByType[one.Type]++
		if one.RenewalFailure != nil {
			r.Summary.Failing++
		}
	}
	slices.SortFunc(r.Certificates, func(a, b Certificate) int {
		return cmp.Or(a.NotAfter.Compare(b.NotAfter), cmp.Compare(a.ID, b.ID))
	})
	return r
}

// Remedy says what an operator can do about the end of a certificate.
func (c *Certificate) Remedy() string {
	switch {
	case c.Type == Gateway:
		return "write a new certificate to the inline-certificate config entry"
	case c.Subtype == Root:
		return "rotate the root by giving the CA a new RootPKIPath, RootCert or PrivateKeyType"
	case c.AutoRenewable:
		return "see the leader's log for why its renewal fails"
	}
	return "replace it with a new one, and reload"
}
