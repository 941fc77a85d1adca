package sidecar

import (
	"encoding/json"
	"fmt"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// record is what an access log can tell about a request, or about a connection without HTTP.
type record struct {
	begun, ended time.Time
	service      string // the upstream; "local": the proxy's own service
	instance     string // the address that it went to; empty: to none
	client, own  string // the addresses of the connection
	identity     string // of the caller, if it has one
	received     uint64 // bytes of the client
	sent         uint64
	flags        string // why it failed, by Envoy's letters
	detail       string

	request *http.Request // nil: without HTTP
	method  string
	path    string // as the client wrote it
	answer  http.Header
	code    int
}

// phrase is a text with Envoy's operators in it
// (https://www.envoyproxy.io/docs/envoy/latest/configuration/observability/access_log/usage).
type phrase []word

// word is a plain text, or an operator with its argument.
type word struct {
	text  string
	value func(r *record, argument string) any // nil: the text itself
	most  int                                  // characters; 0: all
}

var operatorForm = regexp.MustCompile(`%([A-Z_0-9]+)(?:\(([^)]*)\))?(?::([0-9]{1,6}))?%`)

// compile reads a text. Operators that the proxy does not know are added to unknown, and say nothing in the log.
func compile(text string, unknown *[]string) (p phrase) {
	plain := func(text string) {
		if text != "" {
			p = append(p, word{text: strings.ReplaceAll(text, "%%", "%")})
		}
	}
	at := 0
	for _, m := range operatorForm.FindAllStringSubmatchIndex(text, -1) {
		plain(text[at:m[0]])
		part := func(i int) string {
			if m[i] < 0 {
				return ""
			}
			return text[m[i]:m[i+1]]
		}
		w := word{text: part(4), value: operators[part(2)]}
		w.most, _ = strconv.Atoi(part(6))
		if w.value == nil {
			*unknown = append(*unknown, part(2))
			w.value = func(*record, string) any { return nil }
		}
		p, at = append(p, w), m[1]
	}
	plain(text[at:])
	return p
}

// operators are the values by Envoy's names. A text that is empty stands for something that there is not.
var operators = map[string]func(r *record, argument string) any{
	"START_TIME":                             func(r *record, form string) any { return moment(r.begun, form) },
	"DURATION":                               func(r *record, _ string) any { return r.ended.Sub(r.begun).Milliseconds() },
	"BYTES_RECEIVED":                         func(r *record, _ string) any { return r.received },
	"BYTES_SENT":                             func(r *record, _ string) any { return r.sent },
	"RESPONSE_CODE":                          func(r *record, _ string) any { return r.code },
	"RESPONSE_FLAGS":                         func(r *record, _ string) any { return r.flags },
	"RESPONSE_CODE_DETAILS":                  func(r *record, _ string) any { return r.detail },
	"CONNECTION_TERMINATION_DETAILS":         func(*record, string) any { return "" },
	"UPSTREAM_TRANSPORT_FAILURE_REASON":      func(*record, string) any { return "" },
	"ROUTE_NAME":                             func(*record, string) any { return "" },
	"REQUESTED_SERVER_NAME":                  func(*record, string) any { return "" },
	"UPSTREAM_LOCAL_ADDRESS":                 func(*record, string) any { return "" },
	"UPSTREAM_HOST":                          func(r *record, _ string) any { return r.instance },
	"UPSTREAM_CLUSTER":                       func(r *record, _ string) any { return r.service },
	"DOWNSTREAM_LOCAL_ADDRESS":               func(r *record, _ string) any { return r.own },
	"DOWNSTREAM_REMOTE_ADDRESS":              func(r *record, _ string) any { return r.client },
	"DOWNSTREAM_REMOTE_ADDRESS_WITHOUT_PORT": func(r *record, _ string) any { return withoutPort(r.client) },
	"DOWNSTREAM_PEER_URI_SAN":                func(r *record, _ string) any { return r.identity },
	"PROTOCOL": func(r *record, _ string) any {
		if r.request == nil {
			return ""
		}
		return strings.TrimSuffix(r.request.Proto, ".0") // HTTP/2
	},
	"REQ": func(r *record, names string) any { return firstOf(names, r.header) },
	"RESP": func(r *record, names string) any {
		return firstOf(names, func(name string) string { return r.answer.Get(name) })
	},
}

// header is one of the request. Parts of the first line have names that begin with a colon.
func (r *record) header(name string) string {
	if r.request == nil {
		return ""
	}
	switch strings.ToLower(name) {
	case ":method":
		return r.method
	case ":path":
		return r.path
	case ":authority", "host":
		return r.request.Host
	}
	return r.request.Header.Get(name)
}

// firstOf returns the value of the first name that has one. Names are X?Y.
func firstOf(names string, get func(string) string) string {
	for name := range strings.SplitSeq(names, "?") {
		if v := get(name); v != "" {
			return v
		}
	}
	return ""
}

func withoutPort(address string) string {
	if i := strings.LastIndexByte(address, ':'); i >= 0 {
		return strings.Trim(address[:i], "[]")
	}
	return address
}

// verbs are the words of strftime as Go's layouts.
var verbs = map[byte]string{'Y': "2006", 'y': "06", 'm': "01", 'd': "02", 'e': "_2", 'j': "002", 'H': "15", 'I': "03",
	'M': "04", 'S': "05", 'p': "PM", 'z': "-0700", 'Z': "MST", 'b': "Jan", 'h': "Jan", 'B': "January", 'a': "Mon",
	'A': "Monday", 'T': "15:04:05", 'R': "15:04", 'F': "2006-01-02", 'D': "01/02/06", 'c': "Mon Jan _2 15:04:05 2006"}

var verbForm = regexp.MustCompile(`%([1-9]?f|[A-Za-z])`)

// moment writes a time as strftime does. Envoy adds %s, the seconds since 1970, and %f, their fraction with up to nine
// digits.
func moment(at time.Time, form string) string {
	at = at.UTC()
	if form == "" {
		return at.Format("2006-01-02T15:04:05.000Z")
	}
	return verbForm.ReplaceAllStringFunc(form, func(verb string) string {
		last := verb[len(verb)-1]
		switch layout := verbs[last]; {
		case last == 's':
			return strconv.FormatInt(at.Unix(), 10)
		case last == 'f' && len(verb) == 3:
			return fmt.Sprintf("%09d", at.Nanosecond())[:verb[1]-'0']
		case last == 'f':
			return fmt.Sprintf("%09d", at.Nanosecond())
		case layout != "":
			return at.Format(layout)
		}
		return verb
	})
}

// maxValue bounds a value that the client has written, in bytes.
const maxValue = 4 << 10

// value is what a word says about a record; nil: there is no such thing.
func (w *word) say(r *record) any {
	v := w.value(r, w.text)
	text, ok := v.(string)
	switch {
	case !ok:
		return v
	case text == "":
		return nil
	}
	most := maxValue
	if w.most > 0 {
		most = min(most, w.most)
	}
	return strings.ToValidUTF8(text[:min(len(text), most)], "")
}

// text writes the phrase, with "-" for what there is not.
func (p phrase) text(r *record) string {
	var out strings.Builder
	for i := range p {
		if p[i].value == nil {
			out.WriteString(p[i].text)
		} else if v := p[i].say(r); v != nil {
			fmt.Fprint(&out, v)
		} else {
			out.WriteByte('-')
		}
	}
	return out.String()
}

// fields are those of a line in JSON: a phrase, a list or an object of such, or a plain value.
func fields(format any, unknown *[]string) any {
	return each(format, func(v any) any {
		if text, ok := v.(string); ok {
			return compile(text, unknown)
		}
		return v
	})
}

// fill puts values in the place of phrases. A phrase of one operator keeps its type.
func fill(format any, r *record) any {
	return each(format, func(v any) any {
		p, ok := v.(phrase)
		switch {
		case !ok:
			return v
		case len(p) == 1 && p[0].value != nil:
			return p[0].say(r)
		}
		return p.text(r)
	})
}

// each replaces the values in an object or a list of JSON, however deep they are.
func each(format any, by func(any) any) any {
	switch f := format.(type) {
	case map[string]any:
		out := make(map[string]any, len(f))
		for name, v := range f {
			out[name] = each(v, by)
		}
		return out
	case []any:
		out := make([]any, len(f))
		for i, v := range f {
			out[i] = each(v, by)
		}
		return out
	}
	return by(format)
}

// line is a record as the format wants it.
func line(format any, r *record) []byte {
	if p, ok := format.(phrase); ok {
		return append([]byte(strings.TrimRight(p.text(r), "\n")), '\n')
	}
	out, err := json.Marshal(fill(format, r))
	if err != nil {
		return nil
	}
	return append(out, '\n')
}
