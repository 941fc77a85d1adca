package watch

import (
	"cmp"
	"encoding/json"

	"concord/catalog/userevent"
)

// Handlers get values with all fields that Consul's values have, and in the same order. Answers of the API leave out
// some that are empty.

// pair is a key of the KV store.
type pair struct {
	Key                                        string
	CreateIndex, ModifyIndex, LockIndex, Flags uint64
	Value                                      []byte
	Session                                    string
}

// check is a health check.
type check struct {
	Node, CheckID, Name, Status, Notes, Output, ServiceID, ServiceName string

	ServiceTags []string
	Type        string
	ExposedPort int
	Definition  definition

	CreateIndex, ModifyIndex uint64
}

// definition says how a check is made.
type definition struct {
	HTTP          string
	Header        map[string][]string
	Method        string
	Body          string
	TLSServerName string
	TLSSkipVerify bool
	TCP           string
	TCPUseTLS     bool
	UDP           string
	GRPC          string
	OSService     string
	GRPCUseTLS    bool

	Interval, Timeout, DeregisterCriticalServiceAfter duration
}

// duration is a time as text. A missing one is "0s".
type duration string

func (d duration) MarshalText() ([]byte, error) { return []byte(cmp.Or(string(d), "0s")), nil }

// entry is an instance of a service with its node and checks.
type entry struct {
	Node    json.RawMessage
	Service json.RawMessage
	Checks  []check
}

// whole takes the answer as it is; an empty one is null.
func whole(body []byte, _ uint64) (any, error) {
	return json.RawMessage(cmp.Or(string(body), "null")), nil
}

// list reads a list. An empty answer is null, which is the value of a prefix without keys.
func list[T any](body []byte) (any, error) {
	if len(body) == 0 {
		return nil, nil
	}
	var found []T
	err := json.Unmarshal(body, &found)
	return found, err
}

func pairs(body []byte, _ uint64) (any, error)   { return list[pair](body) }
func checks(body []byte, _ uint64) (any, error)  { return list[check](body) }
func entries(body []byte, _ uint64) (any, error) { return list[entry](body) }

// onePair is the first key of a list; null: it is not there.
func onePair(body []byte, _ uint64) (any, error) {
	found, err := list[pair](body)
	if all, _ := found.([]pair); err == nil && len(all) > 0 {
		return all[0], nil
	}
	return nil, err
}

// newEvents are the events after the last one of the answer before.
func newEvents(body []byte, before uint64) (any, error) {
	var events []userevent.Event
	if err := json.Unmarshal(body, &events); err != nil {
		return nil, err
	}
	for i := range events {
		if events[i].Index() == before {
			return events[i+1:], nil
		}
	}
	return events, nil
}
