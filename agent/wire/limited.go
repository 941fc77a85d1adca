package wire

// ClientLimited begins the text of a refusal by a rate limit for single clients. Its code is Busy, which all releases
// pass on at once. Consul's agents answer these words with the status 429, and do not try another server.
const ClientLimited = "RPC rate limit exceeded for this client"

// Shared is the origin of a read that an agent follows for several clients. No limit for one of them applies to it.
func (o Origin) Shared() Origin { return Origin{Agent: o.Agent} }

// Limited tells that a server refused the request because of who made it. Another client may get an answer.
func (r *Response) Limited() bool { return r.Why() == ReasonClientLimited }
