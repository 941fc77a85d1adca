package local

import (
	"errors"
	"fmt"
)

// InvalidError tells what is wrong with a definition or a status; HTTP answers it with 400.
type InvalidError struct{ Message string }

// Error returns what is wrong, in Consul's words.
func (e *InvalidError) Error() string { return e.Message }

// NotFoundError tells that there is no such service or check; HTTP answers it with 404.
type NotFoundError struct{ Message string }

// Error returns what was not found, in Consul's words.
func (e *NotFoundError) Error() string { return e.Message }

// Errors about checks that run programs where the configuration does not allow them.
var (
	ErrScripts = errors.New("Scripts are disabled on this agent from remote calls; to enable, configure " +
		"'enable_script_checks' to true")
	ErrLocalScripts = errors.New("Scripts are disabled on this agent; to enable, configure 'enable_script_checks' or " +
		"'enable_local_script_checks' to true")
)

// KindError tells that a client updates a check that is no TTL check. Consul answers it with 500.
type KindError struct{ CheckID string }

// Error names the check.
func (e *KindError) Error() string {
	return fmt.Sprintf("CheckID %q does not have associated TTL", e.CheckID)
}

func invalid(format string, args ...any) error {
	return &InvalidError{fmt.Sprintf(format, args...)}
}

func reservedCheck(id string) error { return invalid("Invalid check: CheckID %q is reserved", id) }

func missingService(id string) error {
	return &NotFoundError{fmt.Sprintf("ServiceID %q does not exist", id)}
}

// UnknownService is the error for the change of a service that the agent does not have.
func UnknownService(id string) error {
	return &NotFoundError{fmt.Sprintf("Unknown service ID %q. Ensure that the service ID is passed, not the service name.", id)}
}

// UnknownCheck is the same for a check.
func UnknownCheck(id string) error {
	return &NotFoundError{fmt.Sprintf("Unknown check ID %q. Ensure that the check ID is passed, not the check name.", id)}
}
