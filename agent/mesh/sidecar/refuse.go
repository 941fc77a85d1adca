package sidecar

import (
	"context"
	"errors"
	"net/http"
	"strings"

	"concord/agent/mesh/decide"
)

var (
	errDenied  = errors.New("denied by an intention")
	errLimited = errors.New("the service's rate limit is exceeded (RateLimits)")
)

// flagsOf are Envoy's letters for an error, which access logs have.
func flagsOf(err error) string {
	var none *noInstance
	switch {
	case errors.Is(err, errDenied), errors.Is(err, decide.ErrEscapes):
		return ""
	case errors.Is(err, errLimited):
		return "RL"
	case errors.Is(err, errTimeout):
		return "UT"
	case errors.Is(err, errStalled):
		return "SI"
	case errors.Is(err, errBadBody):
		return "DPE"
	case errors.Is(err, errNoRoute):
		return "NR"
	case errors.As(err, &none):
		return "UH"
	case overflows(err):
		return "UO"
	case errors.Is(err, context.Canceled):
		return "DC"
	}
	return "UF"
}

// refuse answers a request that the proxy does not pass on, and returns the status. The statuses are those of Envoy.
func (p *Proxy) refuse(w http.ResponseWriter, r *http.Request, err error) int {
	code, grpc, text := http.StatusServiceUnavailable, "14", "the service cannot be reached"
	var none *noInstance
	switch {
	case errors.Is(err, errDenied):
		code, grpc, text = http.StatusForbidden, "7", "RBAC: access denied" // clients look for this text
	case errors.Is(err, errLimited):
		code, text = http.StatusTooManyRequests, "local_rate_limited"
		w.Header().Set("X-Envoy-Ratelimited", "true") // routes can say that such requests are sent again
	case errors.Is(err, errTimeout):
		code, grpc, text = http.StatusGatewayTimeout, "4", err.Error()
	case errors.Is(err, errStalled):
		code, grpc, text = http.StatusRequestTimeout, "4", err.Error()
	case errors.Is(err, errBadBody), errors.Is(err, decide.ErrEscapes):
		code, grpc, text = http.StatusBadRequest, "13", err.Error()
	case errors.Is(err, errNoRoute):
		code, grpc, text = http.StatusNotFound, "12", err.Error()
	case errors.As(err, &none), overflows(err):
		text = err.Error()
	}
	noted(w, func(r *record) { r.flags, r.detail = flagsOf(err), err.Error() })
	if !errors.Is(err, errDenied) && !errors.Is(err, context.Canceled) {
		p.log.Warn("request failed", "method", r.Method, "path", r.URL.Path, "status", code, "error", err)
	}
	if strings.HasPrefix(r.Header.Get("Content-Type"), "application/grpc") {
		h := w.Header()
		h.Set("Content-Type", "application/grpc")
		h.Set("Grpc-Status", grpc)
		h.Set("Grpc-Message", text)
		w.WriteHeader(http.StatusOK)
		return code
	}
	http.Error(w, text, code)
	return code
}
