package httpapi

import "net/http"

// endpoint.API.Invoke recovers from the panics of handlers. These functions are for those around it, such as in
// encoding.

// logPanic logs what recover has returned, unless a response was only cut short on purpose.
func (s *Server) logPanic(r *http.Request, why any) {
	if why != http.ErrAbortHandler {
		s.api.LogPanic(r.Method, r.URL, why)
	}
}

// abortOnPanic is deferred around a whole request. After a panic it has the connection closed.
func (s *Server) abortOnPanic(r *http.Request) {
	if why := recover(); why != nil {
		s.logPanic(r, why)
		panic(http.ErrAbortHandler)
	}
}
