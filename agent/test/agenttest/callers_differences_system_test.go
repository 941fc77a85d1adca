//go:build system

package agenttest

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
)

// callerDifferences match the ways in which a caller may differ from a plain GET, in the words of differences. Each
// must occur, so that none outlasts its reason.
var callerDifferences = []*regexp.Regexp{
	// As in Consul, these headers say which mechanism has served a read.
	regexp.MustCompile(`^(blocking|parked) /v1/agent/connect/ca/roots: (Age is ""|X-Cache is "MISS")`),
	regexp.MustCompile(`^(blocking|parked) /v1/health/(service|connect)/[^:]*: ` +
		`X-Consul-(Knownleader is "false"|Query-Backend is "streaming")`),
	regexp.MustCompile(`^rpc /v1/health/service/\S*cached: KnownLeader is "true"`),

	// A response that combines several reads fails while it waits, before it has the headers of a failed read.
	regexp.MustCompile(`^(blocking|parked) /v1/(imported-services|internal/ui/)\S* \(403\): ` +
		`X-Consul-(Index|Knownleader|Query-Backend) is ""`),

	// A node without coordinates has no index in a stream.
	regexp.MustCompile(`^stream /v1/coordinate/node/\S* \(404\): index is "0", not "1"`),

	// Consul's agents may look up a name that is not UTF-8. They find nothing, or the default discovery chain.
	regexp.MustCompile(`^rpc \S*%E9\S* \(400\): (error is "(Query not found)?"|\.Chain\.)`),
	// Only one of the two encodings has these fields.
	regexp.MustCompile(`^rpc /v1/connect/ca/roots: \S*\.(DaysRemaining|LeafCertTTL) `),
	regexp.MustCompile(`^rpc /v1/coordinate/node\S*: \S*\.(Create|Modify)Index `),
	regexp.MustCompile(`^rpc /v1/internal/ui/exported-services\S*: \S*\.Datacenter is ""`),
	regexp.MustCompile(`^rpc /v1/operator/usage\S*: \.ConsistencyLevel is ""`),
	// These calls wait for the mesh gateways of one datacenter, and have the metadata of that read.
	regexp.MustCompile(`^rpc /v1/internal/federation-state\S*: (index|ResultsFilteredByACLs) `),
	// This is the time of the request.
	regexp.MustCompile(`^rpc /v1/internal/federation-state\S*: \S*\.UpdatedAt `),
}

// responseParts are the parts of a response by their names, such as its status or a header.
type responseParts map[string]string

// differences makes a read through a caller, and describes each part that differs without a reason. A description has
// the status of the plain GET, unless that is 200.
func (f *callerFixture) differences(name string, call readCaller, r comparedRead, plain Response) (all []string) {
	subject := name + " " + r.url.String()
	if !plain.OK() {
		subject += fmt.Sprintf(" (%d)", plain.Status)
	}
	want, got := call(r, plain)
	both := maps.Clone(want)
	maps.Copy(both, got)
	for _, part := range slices.Sorted(maps.Keys(both)) {
		if want[part] == got[part] {
			continue
		}
		text := fmt.Sprintf("%s: %s is %.300q, not %.300q", subject, part, got[part], want[part])
		if i := slices.IndexFunc(callerDifferences, func(d *regexp.Regexp) bool { return d.MatchString(text) }); i >= 0 {
			f.occurred[i] = true
		} else {
			all = append(all, text)
		}
	}
	return all
}
