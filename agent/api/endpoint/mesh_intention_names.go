package endpoint

import (
	"cmp"
	"strings"
)

// QualifiedName is the source or the destination of an intention.
type QualifiedName struct{ Peer, SamenessGroup, Partition, Namespace, Name string }

// peerPrefix begins the name of a service of another cluster.
const peerPrefix = "peer:"

// ParseQualifiedName reads [[PARTITION/]NAMESPACE/]SERVICE or peer:PEER/[NAMESPACE/]SERVICE.
func ParseQualifiedName(text string) (n QualifiedName) {
	first, rest, qualified := strings.Cut(text, "/")
	if peer, ok := strings.CutPrefix(first, peerPrefix); ok && qualified && peer != "" {
		n.Peer, text = peer, rest
	}
	text, n.Name = cutLastSlash(text)
	if n.Partition, n.Namespace = cutLastSlash(text); n.Namespace == "*" { // The default one is all that there are.
		n.Namespace = defaultNamespace
	}
	return n
}

func cutLastSlash(text string) (before, after string) {
	at := strings.LastIndexByte(text, '/')
	return text[:max(at, 0)], text[at+1:]
}

func isDefaultTenant(name string) bool {
	return name == "" || strings.EqualFold(name, defaultNamespace)
}

// String is the form that ParseQualifiedName reads. That form has no place for a sameness group.
func (n QualifiedName) String() string {
	text := n.Name
	if !n.InDefaultTenant() {
		text = cmp.Or(n.Namespace, defaultNamespace) + "/" + text
	}
	if !isDefaultTenant(n.Partition) {
		text = n.Partition + "/" + text
	}
	if n.Peer != "" {
		text = peerPrefix + n.Peer + "/" + text
	}
	return text
}

// InDefaultTenant tells whether the namespace and the partition are the only ones that exist without Consul Enterprise.
func (n QualifiedName) InDefaultTenant() bool {
	return isDefaultTenant(n.Namespace) && isDefaultTenant(n.Partition)
}

// CheckLocal is the check that each write of an intention passes. Only the name is stored, so the write would otherwise
// apply to the local service of that name. side is "Source" or "Destination".
func (n QualifiedName) CheckLocal(side string) error {
	const advice = ". If you mean the local service, give only its name"
	switch {
	case !isDefaultTenant(n.Partition):
		return BadRequest("Partitions are a Consul Enterprise feature" + advice)
	case n.SamenessGroup != "":
		return BadRequest("Sameness groups are a Consul Enterprise feature" + advice)
	case !isDefaultTenant(n.Namespace): // The text is Consul's.
		return BadRequest("Invalid %sNS(%s): Namespaces is a Consul Enterprise feature", side, n.Namespace)
	}
	return notOfPeer(n.String())
}

// notOfPeer refuses services of other clusters. They must not be taken for those of the same name in this one.
func notOfPeer(names ...string) error {
	for _, name := range names {
		if strings.HasPrefix(name, peerPrefix) && strings.Contains(name, "/") {
			return BadRequest("%q is invalid: cannot specify a peer here. Use a service-intentions entry", name)
		}
	}
	return nil
}

// bareName is the service that a read is about. Reads ignore the namespace, as released programs expect.
func bareName(text string) string { return ParseQualifiedName(text).Name }

// pair returns the services that an exact intention is about.
func (q *request) pair() (source, destination QualifiedName, err error) {
	source, destination = ParseQualifiedName(q.Params.Get("source")), ParseQualifiedName(q.Params.Get("destination"))
	switch {
	case source.Name == "":
		return source, destination, required("source")
	case destination.Name == "":
		return source, destination, required("destination")
	}
	return source, destination, notOfPeer(q.Params.Get("destination"))
}

// localPair is pair for a write.
func (q *request) localPair() (source, destination string, err error) {
	from, to, err := q.pair()
	return from.Name, to.Name, cmp.Or(err, from.CheckLocal("Source"), to.CheckLocal("Destination"))
}

// checkLocal applies CheckLocal to the body of a write.
func (i *intention) checkLocal() error {
	from := QualifiedName{SamenessGroup: i.SourceSamenessGroup, Partition: i.SourcePartition, Namespace: i.SourceNS,
		Name: i.SourceName}
	to := QualifiedName{Partition: i.DestinationPartition, Namespace: i.DestinationNS, Name: i.DestinationName}
	err := cmp.Or(from.CheckLocal("Source"), to.CheckLocal("Destination"))
	if err == nil && i.SourcePeer != "" { // Consul has a text and a status of its own for this field.
		return &userError{"SourcePeer field is not supported on this endpoint. Use config entries instead"}
	}
	return err
}

// CheckQualifier applies CheckLocal to a field or parameter that a write would ignore, if it is some spelling of a
// qualifier.
func CheckQualifier(key, value string) error {
	key, side := strings.NewReplacer("_", "", "-", "").Replace(strings.ToLower(key)), "Source"
	if strings.HasPrefix(key, "destination") {
		side = "Destination"
	}
	var n QualifiedName
	switch strings.TrimPrefix(key, strings.ToLower(side)) {
	case "peer":
		n.Peer = value
	case "ns", "namespace":
		n.Namespace = value
	case "partition":
		n.Partition = value
	case "samenessgroup":
		n.SamenessGroup = value
	}
	n.Name = "*"
	return n.CheckLocal(side)
}
