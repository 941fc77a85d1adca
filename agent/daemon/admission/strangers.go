package admission

import (
	"net"
	"net/netip"
	"slices"
	"sync"
)

// maxStrangers bounds the connections of agents that have not proven yet that they know the secret.
const maxStrangers = 256

// strangers are those connections, the oldest first. A new one never waits: it takes the place of the oldest one from
// the address that has the most. So silent connections hold up nobody.
type strangers struct {
	mu   sync.Mutex
	open []stranded
}

type stranded struct {
	conn net.Conn
	from netip.Prefix
}

// enter adds a connection, and tells whether another one had to go for it.
func (s *strangers) enter(c net.Conn) (full bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if full = len(s.open) >= maxStrangers; full {
		most, count := 0, map[netip.Prefix]int{}
		for _, o := range s.open {
			count[o.from]++
			most = max(most, count[o.from])
		}
		i := slices.IndexFunc(s.open, func(o stranded) bool { return count[o.from] == most })
		s.open[i].conn.Close()
		s.open = slices.Delete(s.open, i, i+1)
	}
	s.open = append(s.open, stranded{c, networkOf(c.RemoteAddr())})
	return full
}

func (s *strangers) leave(c net.Conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.open = slices.DeleteFunc(s.open, func(o stranded) bool { return o.conn == c })
}

// networkOf is the address of a peer. With IPv6 one machine may have a whole network of 64 bits.
func networkOf(a net.Addr) netip.Prefix {
	at, err := netip.ParseAddrPort(a.String())
	if err != nil {
		return netip.Prefix{}
	}
	bits := 32
	if ip := at.Addr().Unmap(); ip.Is6() {
		bits = 64
	}
	network, _ := at.Addr().Unmap().Prefix(bits) // fails only for more bits than an address has
	return network
}
