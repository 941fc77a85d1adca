package endpoint

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"strings"

	"concord/catalog"
)

// decode reads the body as JSON into v, which has all allowed fields.
func (q *request) decode(v any) error {
	return q.decodeAs("Request decode failed", MaxBody, v)
}

// decodeAs does the same for a body of at most limit bytes. Its error begins with the given words.
func (q *request) decodeAs(failed string, limit int64, v any) error {
	p, err := q.jsonBody(limit)
	if err != nil {
		return err
	}
	if err := unmarshalStrictly(p, v); err != nil {
		return BadRequest("%s: %v", failed, err)
	}
	q.Trail.noteBody(v)
	return nil
}

// decodeKnown does the same, and ignores fields that v does not have.
func (q *request) decodeKnown(v any) error {
	p, err := q.jsonBody(MaxBody)
	if err != nil {
		return err
	}
	if err := json.NewDecoder(bytes.NewReader(p)).Decode(v); err != nil {
		return BadRequest("Request decode failed: %v", inConsulsWords(err))
	}
	return nil
}

// unusedToken is a field that Consul accepts in some bodies and ignores: only the header and the URL authenticate.
type unusedToken struct{ Token string }

// readOnly hides a field of a record that only the servers set. Clients send back what they have read, or the zero
// value of their own language, such as a time without a zone. As in Consul, it need not be valid.
type readOnly struct{}

// UnmarshalJSON ignores the value.
func (readOnly) UnmarshalJSON([]byte) error { return nil }

// typeNames replace the names of our types in errors by those of Consul, which users find in its documentation.
var typeNames = strings.NewReplacer(
	"[]*endpoint.txnOp", "api.TxnOps", "endpoint.coordinateUpdate", "structs.CoordinateUpdateRequest",
	"endpoint.session", "struct { LockDelay interface {}; *structs.Alias }", "field session.", "field .Alias.",
	"intentionBody.", "intention.",
	"endpoint.intentionBody", "structs.Intention", "endpoint.roleBody", "structs.Role",
	"catalog.Link", "structs.ACLTokenPolicyLink",
	"endpoint.policyBody", "struct { Hash string; *structs.Alias }", "field TemplateVariables.", "field "+
		"ACLTemplatedPolicyVariables.",
	"[]endpoint.permission", "[]structs.ACLAuthorizationRequest",
	"endpoint.behavior", "structs.SessionBehavior", "[]*catalog.HealthCheck", "structs.HealthChecks", "catalog.",
	"structs.", "entry.", "structs.",
	"endpoint.", "httpapi.", // the other types keep the names that released versions have shown
)

// inConsulsWords names the types in an error of encoding/json as Consul does.
func inConsulsWords(err error) error {
	if corrupt, ok := errors.AsType[base64.CorruptInputError](err); ok {
		return corrupt
	}
	var wrong *json.UnmarshalTypeError
	if errors.As(err, &wrong) {
		return errors.New(typeNames.Replace(err.Error()))
	}
	return err
}

// unmarshalStrictly refuses fields that v does not have. A misspelt name would change the meaning of the request: to
// deregister a "ServiceName" would remove its whole node.
func unmarshalStrictly(p []byte, v any) error {
	d := json.NewDecoder(bytes.NewReader(p))
	d.DisallowUnknownFields()
	if err := d.Decode(v); err != nil {
		if strings.HasSuffix(err.Error(), `unknown field "Namespace"`) {
			return errors.New(err.Error() + " - Namespaces are a Consul Enterprise feature")
		}
		if strings.HasSuffix(err.Error(), `unknown field "AI"`) {
			return errors.New(err.Error() + catalog.NoAI)
		}
		return inConsulsWords(err)
	}
	return nil // What follows is ignored: some clients send a zero byte.
}
