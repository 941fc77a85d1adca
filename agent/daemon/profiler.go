package daemon

import (
	"net/http"
	"net/http/pprof"
)

// profiles has the pages of the runtime's profiler. They can make an agent slower, and show the arguments of its
// command line.
var profiles = map[string]http.HandlerFunc{
	"/debug/pprof/cmdline": pprof.Cmdline,
	"/debug/pprof/profile": pprof.Profile,
	"/debug/pprof/symbol":  pprof.Symbol,
	"/debug/pprof/trace":   pprof.Trace,
}

var profiler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
	if page := profiles[r.URL.Path]; page != nil {
		page(w, r)
		return
	}
	pprof.Index(w, r)
})
