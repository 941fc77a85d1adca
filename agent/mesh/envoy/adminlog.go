package envoy

import (
	"encoding/json"
	"errors"
	"strings"

	"google.golang.org/protobuf/encoding/protojson"

	"concord/agent/mesh/state"
)

// AccessLogs are the logs of requests that a proxy writes, for the configuration that its Envoy starts with.
func AccessLogs(p *state.Proxy) (list []json.RawMessage, err error) {
	b := &builder{Proxy: p}
	for _, l := range b.accessLog() {
		text, err := protojson.Marshal(l)
		if err != nil {
			return nil, err
		}
		list = append(list, text)
	}
	if len(b.problems) > 0 {
		return nil, errors.New(strings.Join(b.problems, "; "))
	}
	return list, nil
}
