package envoy

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	rbac "github.com/envoyproxy/go-control-plane/envoy/config/rbac/v3"
	lua "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/lua/v3"
	hcm "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	matcher "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"

	"concord/agent/mesh/decide"
	"concord/agent/mesh/state"
)

// Envoy's rules tell whether some line of a header fits, but not whether every line does. For that, a script before the
// rules copies the lines into metadata, where each one has a key of its own. If the script fails, no such test holds.

const linesFilter = "concord.filters.http.header_lines"

// linesScript says of each header either that it is not repeated, or what its lines are. The last line fills the keys
// that are left, so that the rules need not count. Of a header with too many lines it says nothing.
const linesScript = `local names, most = {%s}, %d
function envoy_on_request(request)
  local headers, metadata = request:headers(), request:streamInfo():dynamicMetadata()
  for _, name in ipairs(names) do
    local count = headers:getNumValues(name)
    if count <= 1 then
      metadata:set(%[3]q, name, {single = true})
    elseif count <= most then
      local lines = {}
      for i = 1, most do
        lines[tostring(i)] = headers:getAtIndex(name, math.min(i, count) - 1)
      end
      metadata:set(%[3]q, name, lines)
    end
  end
end
`

// headerRule matches the requests that pass a test of a header.
func (r *ruler) headerRule(h decide.Header) *rbac.Permission {
	m := headerForm(h.HeaderPermission)
	m.TreatMissingHeaderAsEmpty = h.Missing
	some := &rbac.Permission{Rule: &rbac.Permission_Header{Header: m}}
	if !h.Every || r.Registration.Kind == state.KindDirect { // gRPC runs no scripts, and joins all lines into one
		return some
	}
	name := strings.ToLower(h.Name)
	if !slices.Contains(r.byLine, name) {
		r.byLine = append(r.byLine, name)
	}
	fits := &matcher.ValueMatcher{MatchPattern: &matcher.ValueMatcher_StringMatch{StringMatch: m.GetStringMatch()}}
	var lines []*rbac.Permission
	for i := range decide.MaxLines {
		lines = append(lines, r.metadata(linesFilter, fits, name, strconv.Itoa(i+1)))
	}
	rest := anyOf(r.metadata(linesFilter, nil, name, "single"), everyOf(lines...))
	if h.Invert {
		return anyOf(some, not(rest))
	}
	return everyOf(some, rest)
}

// lineReader is the filter that shows the lines of headers to the rules.
func (b *builder) lineReader(names []string) *hcm.HttpFilter {
	var list strings.Builder
	for _, name := range names {
		list.WriteByte('"')
		for _, c := range []byte(name) {
			if c == '-' || c >= 'a' && c <= 'z' {
				list.WriteByte(c)
			} else { // no name may end the string and become code
				fmt.Fprintf(&list, `\%03d`, c)
			}
		}
		list.WriteString(`",`)
	}
	script := fmt.Sprintf(linesScript, list.String(), decide.MaxLines, linesFilter)
	return b.filter(linesFilter, &lua.Lua{DefaultSourceCode: inline(script)})
}
