package endpoint

import (
	"cmp"
	"context"
	"errors"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"concord/agent/api/call"
	"concord/agent/wire"
	"concord/catalog"
)

// This file decides what the agent's log and the audit log may have of a URL.

const hidden = "<hidden>"

// harmless tells whether a log may have the value of a parameter. Others may be secrets, such as tokens.
func harmless(name string) bool {
	return slices.Contains(harmlessTypes, parameters[name].value) || slices.Contains(harmlessTexts, name)
}

var (
	harmlessTypes = []string{"flag", "number", "duration", "index or time"}
	harmlessTexts = words(`acquire address authmethod by compile-dc datacenter dc destination enable filter format hash id
		kind language loglevel name near node node-meta ns partition peer policy prefix reason release role segment
		separator seperator service servicename session source source-type tag window`)
)

var (
	// strayToken is a parameter that a wrong separator or a wrong escape has made a part of something else.
	strayToken = regexp.MustCompile(`(?i)((?:[?&;]|%3f|%26|%3b)[\w-]*token(?:=|%3d))[^&\s"]+`)
	// inPlaceOfSecret is the part of a path that users mistake for the place of a secret. The old ACL API had one
	// there. The error of /v1/agent/token quotes that part.
	inPlaceOfSecret = regexp.MustCompile(
		`(/v1/(?:acl/(?:token/self|tokens?|clone|create|destroy|info|list|update)|agent/token)/+|^Token ")([^/?"]+)`)
	// plainWord cannot be a generated secret. It is what the name of a parameter looks like.
	plainWord = regexp.MustCompile(`^[A-Za-z%][\w%.-]{0,30}$`)
	onlyUUID  = regexp.MustCompile(`^[[:xdigit:]]{8}(-[[:xdigit:]]{4}){3}-[[:xdigit:]]{12}$`)
)

// fixedParts are those that routes have where inPlaceOfSecret looks.
var fixedParts = words(`self default agent agent_recovery agent_master replication config_file_service_registration dns
	acl_token acl_agent_token acl_agent_master_token acl_replication_token`)

// Redact hides what may be a secret in a path, or in a text that quotes one.
func Redact(text string) string { return hideSecrets(text, nil) }

// hideSecrets is Redact, but leaves the IDs that are known to be no secrets. That function may be nil.
func hideSecrets(text string, public func(id string) bool) string {
	text = strayToken.ReplaceAllString(text, "${1}"+hidden)
	return inPlaceOfSecret.ReplaceAllStringFunc(text, func(found string) string {
		parts := inPlaceOfSecret.FindStringSubmatch(found)
		if slices.Contains(fixedParts, parts[2]) || public != nil && public(parts[2]) {
			return found
		}
		return parts[1] + hidden
	})
}

// shownName is the name of a parameter, unless it may be a secret that has lost its name or its equals sign.
func shownName(name string) string {
	if name == "" || plainWord.MatchString(name) {
		return name
	}
	return hidden
}

// shownValue is the value of a parameter, as far as a log may have it.
func shownValue(name, value string, public func(id string) bool) string {
	switch {
	case value == "", harmless(name):
		return hideSecrets(value, public)
	case name == "accessor" && public != nil && public(value):
		return value
	}
	return hidden
}

// RedactURL is the URL of a request without secrets.
func RedactURL(u *url.URL) string { return Truncate(shownURL(u.Path, u.RawQuery)) }

// RedactRead is the path of a read in a stream without secrets. It need not be a valid one.
func RedactRead(text string) string {
	path, query, _ := strings.Cut(text, "?")
	return shownURL(path, query)
}

func shownURL(path, query string) string {
	if path = Redact(path); query == "" {
		return path
	}
	parameters := strings.Split(query, "&")
	for i, p := range parameters {
		name, value, has := strings.Cut(p, "=")
		if parameters[i] = shownName(name); has {
			parameters[i] += "=" + shownValue(name, value, nil)
		}
	}
	return path + "?" + strings.Join(parameters, "&")
}

// AuditedURL is the path and the parameters of a URL for the audit log. That log must name tokens, so it keeps the IDs
// that are known to be no secrets. Each read of a stream has a record of its own.
func AuditedURL(u *url.URL, public func(id string) bool) (path string, parameters url.Values) {
	parameters = url.Values{}
	for name, values := range u.Query() {
		for _, value := range values {
			shown := shownValue(name, value, public)
			if name == "read" {
				shown = RedactRead(value)
			}
			parameters.Add(shownName(name), shown)
		}
	}
	return hideSecrets(u.Path, public), parameters
}

const (
	// maxSecretChecks bounds the IDs that one request has the servers look up, and secretCheck the time for each.
	maxSecretChecks = 4
	secretCheck     = 2 * time.Second
)

// PublicIDs returns a function that tells whether an ID in a request is certain to be no token's secret. Accessors
// and secrets look alike, so only the servers can tell.
func (a *API) PublicIDs(c *call.Call, in *Input) func(id string) bool {
	q := request{Input: in, api: a, call: c}
	var known map[string]bool
	return func(id string) bool {
		if public, ok := known[id]; ok || len(known) >= maxSecretChecks || !onlyUUID.MatchString(id) {
			return public
		}
		if known == nil {
			known = map[string]bool{}
		}
		known[id] = q.isNoSecret(id)
		return known[id]
	}
}

// isNoSecret tells whether the servers know no token with a secret: neither these, nor those that the request is for.
func (q *request) isNoSecret(id string) bool {
	ctx, cancel := context.WithTimeout(q.ctx(), secretCheck)
	defer cancel()
	agent := q.api.Agent(&call.Caller{Secret: id, Origin: q.call.Caller.Origin})
	if _, err := agent.Rights(ctx); !errors.Is(err, catalog.ErrNoToken) {
		return false
	}
	dc := cmp.Or(q.Params.Get("datacenter"), q.Params.Get("dc"), q.api.cfg.Datacenter)
	if dc == q.api.cfg.Datacenter {
		return true
	}
	self := &catalog.TokensQuery{Secret: agent.Token()}
	resp := agent.Do(ctx, &wire.Request{Datacenter: dc, Read: &wire.Read{Query: self}})
	return resp.Why() == wire.ReasonUnknownToken
}

// maxLogged bounds each part of a line that a client chooses, in bytes.
const maxLogged = 512

// Truncate shortens a text that a client has chosen, for a log line.
func Truncate(text string) string {
	if len(text) <= maxLogged {
		return text
	}
	return strings.ToValidUTF8(text[:maxLogged], "") + "..."
}
