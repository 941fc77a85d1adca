// Package acl names the permissions of requests, and decides from the rules of a token's policies whether it has them.
// Servers ask it for what they serve (catalog, node), and agents for what is their own (daemon).
package acl

// Resource is a kind of thing with rules, in Consul's words.
type Resource string

const (
	ACL        Resource = "acl"
	Agent      Resource = "agent"
	Event      Resource = "event"
	Intentions Resource = "intentions"
	Key        Resource = "key"
	Keyring    Resource = "keyring"
	Mesh       Resource = "mesh"
	Node       Resource = "node"
	Operator   Resource = "operator"
	Peering    Resource = "peering"
	Query      Resource = "query"
	Service    Resource = "service"
	Session    Resource = "session"
)

// Access is a kind of use of a resource.
type Access string

const (
	Read Access = "read"
	// List shows which keys there are. Read includes it, unless keys have a list policy.
	List  Access = "list"
	Write Access = "write"
)

// Need is a permission that a request needs.
type Need struct {
	Resource Resource
	Access   Access
}

// String is the permission as Consul writes it, such as key:write.
func (n Need) String() string { return string(n.Resource) + ":" + string(n.Access) }
