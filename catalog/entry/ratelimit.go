package entry

import "fmt"

// The kind and the name of the one RateLimit.
const (
	KindRateLimit = "rate-limit"
	RateLimitName = "global"
)

// RateLimit bounds the requests that servers take, at once and in all datacenters.
type RateLimit struct {
	Head
	Config Rates // Requests for this entry are never limited, so you can always revert it.
}

// Rates are the settings of a RateLimit.
type Rates struct {
	// Reads per second that each server accepts. 0 rejects all; unset means no limit.
	ReadRate *float64 `json:",omitempty"`
	// Writes per second, in the same way. The leader receives all writes, so this is the rate of the datacenter.
	WriteRate *float64 `json:",omitempty"`
	// Whether these rates replace `limits.request_limits`. Without it, the entry has no effect.
	Priority bool
	// Methods that are exempt, from those at `/v1/internal/rpc/methods`. Always exempt are logins, renewals of sessions
	// and certificates, token lookups, replication of config entries and ACLs, `Status.*` and `Operator.Raft*`. Some
	// names are synonyms, such as `Session.Get` and `Session.List`.
	ExcludeEndpoints []string `json:",omitempty"`
}

func (e *RateLimit) check() error {
	for i, rate := range []*float64{e.Config.ReadRate, e.Config.WriteRate} {
		if !validRate(rate) {
			return fmt.Errorf("Config.%s must be a number from 0 on: leave it out for no limit",
				[]string{"ReadRate", "WriteRate"}[i])
		}
	}
	return nil
}
