package endpoint

import (
	"net/http"
	"slices"
	"strings"

	"concord/agent/api/call"
)

// ErrBlocked refuses a request for what Config.Blocked names.
var ErrBlocked = call.NewError(http.StatusForbidden, "Endpoint is blocked by agent configuration")

// Blocks tells whether the configuration switches off the endpoints below a path.
func (a *API) Blocks(path string) bool {
	return slices.ContainsFunc(a.cfg.Blocked, func(prefix string) bool { return strings.HasPrefix(path, prefix) })
}
