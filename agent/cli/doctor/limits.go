package doctor

import "concord/catalog/entry"

const requestLimits = "/v1/config/" + entry.KindRequestLimit

var idleLimitRule = rule{"limit-idle", Warning,
	"A rate-limit or control-plane-request-limit config entry has no effect.", first(idleLimits), nil,
	"Correct it with 'PROGRAM config write', or remove it with 'PROGRAM config delete'."}

func idleLimits(v *view) (out []string) {
	note := func(e entry.Entry) {
		if why := entry.Idle(e); why != "" {
			out = append(out, why)
		}
	}
	for i := range v.limits {
		note(&v.limits[i])
	}
	for i := range v.clientLimits {
		note(&v.clientLimits[i])
	}
	return out
}
