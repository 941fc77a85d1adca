package identity

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"net/netip"
	"strings"

	"concord/agent/node/clusterid"
	"concord/agent/wire"
)

// Affiliation is what an agent stores about its cluster.
type Affiliation struct {
	Cluster clusterid.ID
	// Pool is the newest ID in the agent's gossip pool, which it joins before a server tells it its Cluster.
	Pool clusterid.ID `json:",omitempty"`
	// ReplacedBy is the successor that has fenced this server.
	ReplacedBy clusterid.ID `json:",omitempty"`
	// Restored is the root of the cluster whose snapshot this server's cluster has restored.
	Restored string `json:",omitempty"`
	// Origins are the same for an agent without data, which learns them from its servers.
	Origins []string `json:",omitempty"`
	// Neighbours are clusters that ran while this one had a leader.
	Neighbours []clusterid.ID `json:",omitempty"`
	// Servers and Addresses are the names and gossip addresses of its servers, as of when one of them was alive.
	Servers   []string         `json:",omitempty"`
	Addresses []netip.AddrPort `json:",omitempty"`
	// Seeds are the addresses of retry_join that last led to the cluster, and Digest stands for its lines then.
	Seeds  []netip.AddrPort `json:",omitempty"`
	Digest string           `json:"RetryJoin,omitempty"`
	// Left tells that the agent has left, and not found its cluster since.
	Left bool `json:",omitempty"`
	// Primary is what a server of a secondary datacenter knows of the primary one.
	Primary wire.Primary `json:",omitzero"`
}

// Parse reads what Host.Save has stored, which may be nothing.
func Parse(saved []byte) (a Affiliation, err error) {
	if len(saved) > 0 {
		err = json.Unmarshal(saved, &a)
	}
	return a, err
}

func (a *Agent) save() {
	text, _ := json.Marshal(a.Affiliation) // never fails
	if a.written != string(text) && a.Pool != "" {
		a.written = string(text)
		a.host.Save(text)
	}
}

// SetPrimary saves what a server of a secondary datacenter knows of the primary one.
func (a *Agent) SetPrimary(p wire.Primary) {
	a.Primary = p
	a.save()
}

// digestOf stands for the lines of retry_join, which may have a cloud's secrets.
func digestOf(lines []string) string {
	sum := sha256.Sum256([]byte(strings.Join(lines, "\n")))
	return hex.EncodeToString(sum[:8])
}

// ReplacedError is why a server stops, and does not start again: its cluster was recovered without it.
type ReplacedError struct{ Cluster, By clusterid.ID }

// Error says what to do.
func (e *ReplacedError) Error() string {
	return fmt.Sprintf("this server's cluster %s was recovered without it, and cluster %s replaces it. This server "+
		"stays stopped, so that only one cluster accepts writes. Its data is untouched, and may have writes that the "+
		"recovery lost. To join the new cluster, move this server's data directory aside and start it again; with "+
		"secure, give it a join secret from 'invite -server -data-dir=DIR' on a running server. "+
		"To read the old data, run 'operator raft recover' on a copy, on a separate network", e.Cluster, e.By)
}
