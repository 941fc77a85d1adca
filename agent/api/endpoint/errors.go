package endpoint

import (
	"errors"
	"fmt"
	"net/http"

	"concord/agent/api/call"
	"concord/agent/node/local"
	"concord/agent/wire"
	"concord/catalog"
)

// BadRequest returns an error with the status 400.
func BadRequest(format string, args ...any) error {
	return call.NewError(http.StatusBadRequest, fmt.Sprintf(format, args...))
}

func notFound(format string, args ...any) error {
	return call.NewError(http.StatusNotFound, fmt.Sprintf(format, args...))
}

// userError is an error of the client that Consul responds with 500. Nothing is wrong with this agent, so its log does
// not have it.
type userError struct{ text string }

func (e *userError) Error() string { return e.text }

// TooLarge refuses a body beyond a limit, which a key of the configuration may set.
func TooLarge(size string, limit int64, key string) error {
	text := fmt.Sprintf("Request body%s too large, max size: %d bytes.", size, limit)
	if key != "" {
		text += " See https://developer.hashicorp.com/docs/agent/config/config-files#" + key + "."
	}
	return call.NewError(http.StatusRequestEntityTooLarge, text)
}

// StatusOf is the status that an error is reported with.
func StatusOf(err error) int {
	var s *call.Error
	var invalid *local.InvalidError
	var unknown *local.NotFoundError
	var denied *catalog.Denied
	switch {
	case errors.As(err, &s):
		return s.Status
	case errors.As(err, &invalid):
		return http.StatusBadRequest
	case errors.As(err, &unknown):
		return http.StatusNotFound
	case errors.As(err, &denied):
		return http.StatusForbidden
	case errors.Is(err, wire.ErrBusy):
		return http.StatusTooManyRequests
	case errors.Is(err, wire.ErrOverloaded):
		return http.StatusServiceUnavailable
	}
	return http.StatusInternalServerError
}
