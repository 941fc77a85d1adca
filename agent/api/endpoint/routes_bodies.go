package endpoint

import "concord/agent/node/local"

// either are values of the types that a response can have; a parameter decides.
type either []any

// media is a body or response that is not JSON: its content type.
type media string

const (
	anyBytes    = media("application/octet-stream")
	plainText   = media("text/plain")
	eventStream = media("text/event-stream")
	tarball     = media("application/gzip")
)

// What only bodies or responses have.
type (
	object  = map[string]any
	keyBody struct{ Key string }
	idBody  struct{ ID string }

	// serviceBody is a service as clients register it. Package local decodes it, since its keys have many forms.
	serviceBody struct {
		local.ServiceDefinition
		Check     *checkBody
		Checks    []checkBody
		Connect   *sidecarBody
		Token     string
		Native    struct{} `json:"-"` // is in Connect
		SidecarOf struct{} `json:"-"`
	}
	sidecarBody struct {
		Native         bool
		SidecarService *serviceBody
	}
	checkBody struct {
		local.CheckDefinition
		CheckID          string
		Token            string
		SharesHeartbeats struct{} `json:"-"`
	}
	connectionBody   struct{ Target, ClientCertURI, ClientCertSerial string }
	connectionAnswer struct {
		Authorized bool
		Reason     string
	}
)
