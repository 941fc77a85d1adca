package sidecar

import (
	"fmt"
	"net"
	"net/http"
	"strings"
	"time"
)

// headerOperators are those that a gateway fills in. They tell about the request and its connection.
var headerOperators = map[string]bool{"REQ": true, "PROTOCOL": true, "START_TIME": true,
	"DOWNSTREAM_LOCAL_ADDRESS": true, "DOWNSTREAM_REMOTE_ADDRESS": true, "DOWNSTREAM_REMOTE_ADDRESS_WITHOUT_PORT": true}

// filled is the value of a header with Envoy's operators filled in. So services learn the address of a client.
func (p *Proxy) filled(text string, r *http.Request, service string) string {
	if !strings.Contains(text, "%") {
		return text
	}
	for _, found := range operatorForm.FindAllStringSubmatch(text, -1) {
		if !headerOperators[found[1]] {
			p.log.Warn("a header value is sent literally, because only Envoy can expand it", "operator", found[0],
				"service", service)
			return text
		}
	}
	about := &record{begun: time.Now(), client: r.RemoteAddr, request: r, method: r.Method, path: r.URL.RequestURI()}
	if at, ok := r.Context().Value(http.LocalAddrContextKey).(net.Addr); ok {
		about.own = at.String()
	}
	var out strings.Builder
	for _, w := range compile(text, nil) {
		if w.value == nil {
			out.WriteString(w.text)
		} else if v := w.say(about); v != nil {
			fmt.Fprint(&out, v)
		}
	}
	return out.String()
}
