package busy

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"path"
	"slices"
	"strings"
	"time"
)

// ttl is that of keys and sessions. It is the longest that a session may have.
const ttl = 24 * time.Hour

const expiringKeys, sessions = "expiring key", "session"

// table is a kind of record. A write has the same result whatever was there, so it can be repeated.
type table struct {
	name  string
	write func(a *api, ctx context.Context, id, value string) error
	read  func(a *api, ctx context.Context) (map[string]string, error)
}

var (
	openTables = []table{
		keys("key", "plain", ""),
		keys(expiringKeys, "expiring", "?ttl="+ttl.String()),
		{"service", (*api).writeService, (*api).readServices},
		{"check", (*api).writeCheck, (*api).readChecks},
		{sessions, (*api).writeSession, (*api).readSessions},
	}
	tokenTable = table{"token", (*api).writeToken, (*api).readTokens}
)

type pair struct {
	Key   string
	Value []byte
}

func keys(name, folder, query string) table {
	prefix := func(a *api) string { return "kv/" + a.name + "/" + folder + "/" }
	write := func(a *api, ctx context.Context, id, value string) error {
		if value == absent {
			return a.do(ctx, http.MethodDelete, prefix(a)+id, nil, nil)
		}
		return a.put(ctx, prefix(a)+id+query, []byte(value))
	}
	read := func(a *api, ctx context.Context) (map[string]string, error) {
		return list(a, ctx, prefix(a)+"?recurse&consistent", func(p pair) (string, string) {
			return path.Base(p.Key), string(p.Value)
		})
	}
	return table{name, write, read}
}

// list returns the values of the records that have an ID of this load.
func list[T any](a *api, ctx context.Context, path string, of func(T) (id, value string)) (map[string]string, error) {
	var all []T
	err := a.get(ctx, path, &all)
	found := map[string]string{}
	for _, one := range all {
		if id, value := of(one); strings.HasPrefix(id, a.name+"-") {
			found[id] = value
		}
	}
	return found, err
}

// register registers the load's node, and what else the registration has.
func (a *api) register(ctx context.Context, registration object) error {
	registration["Node"], registration["Address"] = a.name, "203.0.113.254"
	return a.put(ctx, "catalog/register", registration)
}

func (a *api) writeService(ctx context.Context, id, value string) error {
	if value == absent {
		return a.put(ctx, "catalog/deregister", object{"Node": a.name, "ServiceID": id})
	}
	return a.register(ctx, object{"Service": object{"ID": id, "Service": a.name, "Port": 80, "Tags": []string{value}}})
}

func (a *api) readServices(ctx context.Context) (map[string]string, error) {
	return list(a, ctx, "catalog/service/"+a.name+"?consistent", func(s struct {
		ServiceID   string
		ServiceTags []string
	}) (string, string) {
		return s.ServiceID, strings.Join(s.ServiceTags, " ")
	})
}

func (a *api) writeCheck(ctx context.Context, id, value string) error {
	if value == absent {
		return a.put(ctx, "catalog/deregister", object{"Node": a.name, "CheckID": id})
	}
	return a.register(ctx, object{"Check": object{"CheckID": id, "Name": id, "Status": "passing", "Output": value}})
}

func (a *api) readChecks(ctx context.Context) (map[string]string, error) {
	return list(a, ctx, "health/node/"+a.name+"?consistent", func(c struct{ CheckID, Output string }) (string, string) {
		return c.CheckID, c.Output
	})
}

type session struct{ ID, Name string }

// writeSession renews a session that exists. A request that was repeated may have left several with one name.
func (a *api) writeSession(ctx context.Context, id, value string) error {
	var all []session
	if err := a.get(ctx, "session/node/"+a.name+"?consistent", &all); err != nil {
		return err
	}
	all = slices.DeleteFunc(all, func(s session) bool { return s.Name != id })
	if len(all) == 0 && value != absent {
		err := a.createSession(ctx, a.name, id)
		if err != nil { // a restore may have removed the node
			err = errors.Join(err, a.register(ctx, object{}))
		}
		return err
	}
	verb := "renew/"
	if value == absent {
		verb = "destroy/"
	}
	for _, s := range all {
		if err := a.put(ctx, "session/"+verb+s.ID, nil); err != nil {
			return err
		}
	}
	return nil
}

func (a *api) createSession(ctx context.Context, node, name string) error {
	s := object{"Node": node, "Name": name, "NodeChecks": []string{}, "Checks": []string{}}
	if node == a.name {
		s["TTL"] = ttl.String()
	}
	return a.put(ctx, "session/create", s)
}

func (a *api) readSessions(ctx context.Context) (map[string]string, error) {
	return list(a, ctx, "session/node/"+a.name+"?consistent", func(s session) (string, string) { return s.Name, created })
}

func accessor(id string) string {
	sum := sha256.Sum256([]byte(id))
	return fmt.Sprintf("b0000000-0000-4000-8000-%x", sum[:6])
}

func (a *api) newToken(id, value, service string) object {
	return object{"AccessorID": accessor(id), "Description": id + " " + value, "Local": a.secondary,
		"ServiceIdentities": []object{{"ServiceName": service}}}
}

func (a *api) writeToken(ctx context.Context, id, value string) error {
	found, err := a.readTokens(ctx)
	switch {
	case err != nil, found[id] == value:
		return err
	case value == absent:
		return a.do(ctx, http.MethodDelete, "acl/token/"+accessor(id), nil, nil)
	case found[id] == absent:
		return a.put(ctx, "acl/token", a.newToken(id, value, a.name))
	}
	return a.put(ctx, "acl/token/"+accessor(id), a.newToken(id, value, a.name))
}

func (a *api) readTokens(ctx context.Context) (map[string]string, error) {
	return list(a, ctx, "acl/tokens?consistent&servicename="+a.name, func(t struct{ Description string }) (string, string) {
		id, value, _ := strings.Cut(t.Description, " ")
		return id, value
	})
}
