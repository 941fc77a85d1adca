package call

import (
	"concord/agent/wire"
	"concord/catalog"
)

// Error is an error with its HTTP status. All transports classify errors by these numbers.
type Error struct {
	Status int
	Text   string
}

func (e *Error) Error() string { return e.Text }

// NewError returns an error with a status.
func NewError(status int, text string) *Error { return &Error{Status: status, Text: text} }

const (
	statusBadRequest          = 400
	statusForbidden           = 403
	statusUnprocessableEntity = 422
	statusTooManyRequests     = 429
	statusInternalServerError = 500
	statusServiceUnavailable  = 503
)

// ErrNoPath is the error of a request that has not reached another datacenter.
var ErrNoPath = NewError(statusInternalServerError, "No path to datacenter")

// ErrorOf is the error in a response, or nil.
func ErrorOf(resp *wire.Response) error {
	switch resp.Code {
	case wire.OK:
		return nil
	case wire.Refused:
		return NewError(statusBadRequest, resp.Err)
	case wire.NoLeader:
		return NewError(statusInternalServerError, "No cluster leader")
	case wire.NoPath:
		return ErrNoPath
	case wire.Denied:
		return NewError(statusForbidden, resp.Err)
	case wire.Conflict:
		return NewError(statusUnprocessableEntity, resp.Err)
	case wire.Busy:
		return NewError(statusTooManyRequests, resp.Err)
	case wire.Overloaded:
		return NewError(statusServiceUnavailable, resp.Err)
	}
	return NewError(statusInternalServerError, resp.Err)
}

// ResultOf is the result of a command, or why it has none.
func ResultOf(resp *wire.Response) (*catalog.Result, error) {
	if err := ErrorOf(resp); err != nil {
		return nil, err
	}
	if resp.Result.Err != "" {
		return nil, NewError(statusInternalServerError, resp.Result.Err)
	}
	return resp.Result, nil
}
