// Package normal replaces what differs from run to run in an agent's responses, so that they can be compared.
package normal

import (
	"regexp"
	"slices"
	"strings"

	"github.com/miekg/dns"
)

// Values that differ from run to run.
var (
	UUID = regexp.MustCompile(`[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}`)
	Time = regexp.MustCompile(`2[0-9]{3}-[01][0-9]-[0-3][0-9][T ][0-2][0-9]:[0-5][0-9]:[0-5][0-9](\.[0-9]+)?( ?(Z|UTC|[+-][0-9]{2}:?[0-9]{2}))?( [A-Z]+)?|[A-Z][a-z]+day, [0-9]{2}-[A-Z][a-z]{2}-[0-9]{2} [0-9:]{8} UTC`)
	Hex  = regexp.MustCompile(`^([0-9a-f]{2}:){7,}[0-9a-f]{2}$`)
)

var (
	pemPattern  = regexp.MustCompile(`(?s)-----BEGIN ([A-Z ]+)-----.*?-----END [A-Z ]+-----\n?`)
	raftPattern = regexp.MustCompile(`\b(index|Index|idx)( |=|: )[0-9]+\b`)
	// How long the log is depends on how a cluster begins. operator raft list-peers has that number before its last column.
	logPattern  = regexp.MustCompile(`((?:Create|Modify|Last )Index:? | (?:leader|follower) (?:true|false) [0-9] )[0-9]+`)
	helpPattern = regexp.MustCompile(`(?s)(Usage|USAGE):.*`) // help is each program's own prose
	soaPattern  = regexp.MustCompile(`( SOA \S+ \S+) [0-9]+ `)
)

// Volatile has the fields whose value differs from run to run, with the placeholder that stands for them.
var Volatile = map[string]string{
	"CreateIndex": "$index", "ModifyIndex": "$index", "Index": "$index", "LastIndex": "$index", "PrimaryModifyIndex": "$index", "EnterpriseMeta": "$any",
	"Hash": "$hash", "ContentHash": "$hash", "HTTPAddr": "$any", "Revision": "$any", "BuildDate": "$any",
	"LastContact": "$any", "StableSince": "$time", "LeafLastUpdated": "$time", "SerialNumber": "$serial", "NotBefore": "$time", "NotAfter": "$time",
	"X-Consul-Index": "$index", "X-Consul-Contenthash": "$hash", "Age": "$any",
}

// Fits tells whether a placeholder may stand for a value. A serial number must be in hexadecimal bytes, or a number
// that clients in all languages can read.
func Fits(placeholder string, value any) bool {
	if placeholder != "$serial" {
		return true
	}
	if n, ok := value.(float64); ok {
		return 0 < n && n < 1<<31
	}
	text, _ := value.(string)
	return serialPattern.MatchString(text)
}

var serialPattern = regexp.MustCompile(`^[0-9a-f]{2}(:[0-9a-f]{2})*$`)

// Added tells whether a field is one that Concord's history adds to keys, checks and tokens. Consul has none.
func Added(field string) bool {
	return field == "ModifyTime" || field == "StatusSince" || field == "LastUsedTime"
}

const defaultNameFormat = "${auth_method_type}-${auth_method_name}"

var (
	unusedFields = map[string]string{"ServicePorts": "null", "AutoPortVirtualIPs": "null", "ExtAuthz": "null",
		"ExtProc": "null", "TLS": `{"Enabled":false}`, "TokenNameFormat": `"` + defaultNameFormat + `"`}
	unusedLines = regexp.MustCompile(`(?m)^(Name: +|TokenNameFormat: ` + regexp.QuoteMeta(defaultNameFormat) + `)\n`)
)

// Unused tells whether Consul 2 sends a field with this JSON although nobody has set it. Concord leaves it out (the rows
// unused-recent-fields and default-name-format).
func Unused(field, value string) bool { return unusedFields[field] == value }

// WithoutUnused removes such fields from the output of a command.
func WithoutUnused(s string) string { return unusedLines.ReplaceAllString(s, "") }

// Known tells identifiers with a meaning of their own, such as the anonymous token's.
func Known(uuid string) bool { return strings.HasPrefix(uuid, "00000000-0000-0000-0000-") }

// Text replaces identifiers, times, indexes and PEM blocks within a text.
func Text(s string) string {
	s = pemPattern.ReplaceAllString(s, "$$pem:$1")
	s = Time.ReplaceAllString(s, "$$time")
	s = soaPattern.ReplaceAllString(s, "$1 $$serial ")
	s = raftPattern.ReplaceAllString(s, "$1$2$$n")
	if Hex.MatchString(s) {
		return "$hex"
	}
	return UUID.ReplaceAllStringFunc(s, func(u string) string {
		if Known(u) {
			return u
		}
		return "$uuid"
	})
}

// Usage replaces a usage screen in the output of a command.
func Usage(s string) string { return helpPattern.ReplaceAllString(s, "$$usage") }

// Squeeze makes one blank of many, because columns are as wide as their widest value, and drops indexes of the log.
func Squeeze(s string) string {
	lines := strings.Split(strings.TrimSpace(s), "\n")
	for i, l := range lines {
		lines[i] = logPattern.ReplaceAllString(strings.Join(strings.Fields(l), " "), "${1}$$n")
	}
	return strings.Join(lines, "\n")
}

// DNS returns the flags of a response, and the sorted records of each section that has any.
func DNS(m *dns.Msg) (flags string, sections map[string]any) {
	var set []string
	for flag, on := range map[string]bool{"aa": m.Authoritative, "tc": m.Truncated, "ra": m.RecursionAvailable} {
		if on {
			set = append(set, flag)
		}
	}
	slices.Sort(set)
	sections = map[string]any{}
	for section, rrs := range map[string][]dns.RR{"answer": m.Answer, "authority": m.Ns, "additional": m.Extra} {
		var lines []any
		for _, rr := range rrs {
			if rr.Header().Rrtype != dns.TypeOPT {
				lines = append(lines, strings.Join(strings.Fields(rr.String()), " "))
			}
		}
		slices.SortFunc(lines, func(x, y any) int { return strings.Compare(x.(string), y.(string)) })
		if lines != nil {
			sections[section] = lines
		}
	}
	return strings.Join(set, " "), sections
}
