package transport

// Endpoint is a Transport with an address of its own, which carries envelopes of all classes. It is what the Raft
// driver, the gossip runner and the runner of your own protocol take.
type Endpoint interface {
	Transport
	// Address is where other endpoints reach this endpoint. It never changes, and is the From of the envelopes that it
	// sends.
	Address() Addr
	// Start begins to pass arriving envelopes to the handler. It is called once, before the first Send. Close may be
	// called without Start. After Close has returned, the handler gets no more calls.
	Start(Handler)
}
