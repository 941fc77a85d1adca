package local

import (
	"crypto/sha256"
	"encoding/base64"
	"slices"
	"strings"

	"concord/catalog"
)

// A service is stranded if it fails or is deleted, and no token is left to tell the catalog. The agent then names the service
// in gossip, and the leader writes for it (agent/node/duty/DESIGN.md).

// Stranded names the stranded services of an agent, with commas between them. A tag has little room, and is not filtered
// by ACLs, so each service appears as a short hash of its ID.
type Stranded string

const (
	strandedAll  = "*" // a check of the node fails
	strandedGone = "-" // precedes a deleted service
)

func strandedName(serviceID string) string {
	sum := sha256.Sum256([]byte(keyOf(serviceID)))
	return base64.RawStdEncoding.EncodeToString(sum[:6])
}

// Of tells whether a service fails, and whether it is deleted.
func (s Stranded) Of(serviceID string) (fails, gone bool) {
	names, name := strings.Split(string(s), ","), strandedName(serviceID)
	return slices.Contains(names, name) || slices.Contains(names, strandedAll), slices.Contains(names, strandedGone+name)
}

func (l *State) strand(s *service, stranded bool) {
	l.out.StrandedChanged = l.out.StrandedChanged || s.stranded || stranded
	s.stranded = stranded
}

// Stranded names as many stranded services as fit into some bytes, and counts the rest.
func (l *State) Stranded(room int) (_ Stranded, leftOut int) {
	var names, gone []string
	for _, id := range sortedKeys(l.services) {
		switch s := l.services[id]; {
		case !s.stranded:
		case s.deleted:
			gone = append(gone, strandedGone+strandedName(s.record.ID))
		case l.nodeFailsUnseen():
			names = []string{strandedAll}
		default:
			names = append(names, strandedName(s.record.ID))
		}
	}
	names = append(names, gone...)
	for i, name := range names {
		if room -= len(name) + 1; room < 0 {
			return Stranded(strings.Join(names[:i], ",")), len(names) - i
		}
	}
	return Stranded(strings.Join(names, ",")), 0
}

const strandedCheckPrefix = "_stranded:"

// StrandedCheck is the leader's check for a stranded service that fails.
func StrandedCheck(serviceID string) *catalog.HealthCheck {
	return &catalog.HealthCheck{CheckID: strandedCheckPrefix + serviceID, Name: "Unreported Failure", ServiceID: serviceID,
		Status: catalog.HealthCritical, Output: "A check fails at the agent, which has no token left that may report it: " +
			"replace the agent's token with 'acl set-agent-token agent'"}
}

// IsStrandedCheck tells whether a check is a StrandedCheck.
func IsStrandedCheck(c *catalog.HealthCheck) bool {
	return c.CheckID == strandedCheckPrefix+c.ServiceID
}

// needsStranded tells whether a record is the leader's check for a service that is still stranded. The agent removes any
// other such check, because the present leader may not know these checks.
func (l *State) needsStranded(c *catalog.HealthCheck) bool {
	s := l.services[keyOf(c.ServiceID)]
	return s != nil && s.stranded && IsStrandedCheck(c)
}
