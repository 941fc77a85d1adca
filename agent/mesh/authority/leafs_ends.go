package authority

import (
	"time"

	"concord/agent/internal/expiry"
	"concord/agent/internal/telemetry"
)

var (
	renewals = telemetry.NewCounter("leaf-certs.renewal.success",
		"Leaf certificates that this agent obtained for its services.")
	failedRenewals  = telemetry.NewCounter("leaf-certs.renewal.failed", "Failed requests for leaf certificates.")
	limitedRenewals = telemetry.NewCounter("leaf-certs.renewal.failed.rate_limited",
		"Requests for leaf certificates that failed because of a rate limit.")
)

// abandoned is how long a certificate is due without anybody asking for it, before its end matters no more.
const abandoned = time.Minute

// InUse are the certificates that services still want.
func (l *Leafs) InUse() (all []expiry.Certificate) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, h := range l.known {
		if time.Since(h.renewAt) < abandoned || time.Since(h.used) < abandoned {
			all = append(all, h.end)
		}
	}
	return all
}

// count notes how a try to get the certificate of a service ended.
func (l *Leafs) count(service string, err error) {
	if err == nil {
		renewals.Add(1)
		return
	}
	failedRenewals.Add(1)
	l.mu.Lock()
	defer l.mu.Unlock()
	var before expiry.Failure
	h := l.known[service]
	if h != nil && h.end.RenewalFailure != nil {
		before = *h.end.RenewalFailure
	}
	f := &expiry.Failure{Reason: "error", Count: before.Count + 1, LastAttempt: time.Now().UTC()}
	if IsLimited(err) {
		limitedRenewals.Add(1)
		f.Reason, f.RateLimits = "rate_limited", before.RateLimits+1
	} else if Denies(err) {
		f.Reason = "denied"
	}
	if h != nil {
		h.end.RenewalFailure = f
		h.failures++
	}
}
