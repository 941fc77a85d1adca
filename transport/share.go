package transport

import "sync"

// Share splits an endpoint in two, so that the Raft driver and the gossip runner use one address. The endpoint
// consensus gets the classes Raft and RPC, and the endpoint gossip gets all other classes. Envelopes that arrive for a
// half that is not running are dropped.
//
// Use only the two halves from then on. e is started when the first half is started, and closed when both are closed.
func Share(e Endpoint) (consensus, gossip Endpoint) {
	s := &shared{endpoint: e, open: 2}
	s.consensus.shared, s.gossip.shared = s, s
	return &s.consensus, &s.gossip
}

type shared struct {
	endpoint          Endpoint
	consensus, gossip half

	mu      sync.Mutex // for the calls of Start and Close
	started bool
	open    int // halves
}

type half struct {
	shared  *shared
	calls   sync.WaitGroup // of the handler
	mu      sync.Mutex
	handler Handler
	closed  bool
}

func (s *shared) Deliver(e Envelope) { s.call(e.Class, func(h Handler) { h.Deliver(e) }) }
func (s *shared) PeerEvent(e Event)  { s.call(e.Class, func(h Handler) { h.PeerEvent(e) }) }

// call runs f with the handler of a class, if its half is running.
func (s *shared) call(c Class, f func(Handler)) {
	h := &s.gossip
	if c == Raft || c == RPC {
		h = &s.consensus
	}
	h.mu.Lock()
	handler := h.handler
	if handler == nil || h.closed {
		h.mu.Unlock()
		return
	}
	h.calls.Add(1)
	h.mu.Unlock()
	defer h.calls.Done()
	f(handler)
}

func (h *half) Address() Addr { return h.shared.endpoint.Address() }

func (h *half) Start(handler Handler) {
	h.mu.Lock()
	h.handler = handler
	h.mu.Unlock()
	s := h.shared
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.started && s.open > 0 {
		s.started = true
		s.endpoint.Start(s)
	}
}

func (h *half) Send(e Envelope) {
	h.mu.Lock()
	closed := h.closed
	h.mu.Unlock()
	if !closed {
		h.shared.endpoint.Send(e)
	}
}

func (h *half) Close() error {
	h.mu.Lock()
	again := h.closed
	h.closed = true
	h.mu.Unlock()
	h.calls.Wait()
	if again {
		return nil
	}
	s := h.shared
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.open--; s.open > 0 {
		return nil
	}
	return s.endpoint.Close()
}
