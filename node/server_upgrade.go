package node

import (
	"errors"
	"fmt"
	"strconv"

	"concord/catalog"
	"concord/wire"
)

// During an upgrade, some servers run an earlier release. They would skip a command that they do not know, and their
// state would lack its effect for good. So each server tells the others which commands it knows, and a leader proposes
// only those that all servers can apply.

// untoldCommands is what servers know that do not tell: those of releases without the tag.
const untoldCommands = 31

// errUpgrade is wrapped by the refusal of a command that some server cannot apply.
var errUpgrade = errors.New("upgrade all servers first")

// allCanApply tells why a command must wait until all servers of the cluster have been upgraded; nil: all know it.
func (s *server) allCanApply(command []byte) error {
	kind := wire.CommandKind(command)
	if kind > catalog.NewestCommand() { // from a newer server
		return tooNew(s.n.cfg.Name)
	}
	if wire.IsRestore(command) { // it only tells what came later
		kind = max(kind, catalog.KnownToAll)
	}
	if kind <= untoldCommands {
		return nil
	}
	return s.allKnow(kind)
}

// allCanRead refuses a query about the history while a live server of its datacenter runs an earlier release. That one
// would drop the query without a response, and the history is off until it is upgraded.
func (n *Node) allCanRead(req *wire.Request) error {
	if req.Read == nil || !catalog.AboutHistory(req.Read.Query) {
		return nil
	}
	servers := n.servers()
	if n.wan != nil && n.forOtherDatacenter(req) {
		for _, m := range n.wan.Members() {
			if s, ok := serverAt(m); ok && m.Tags[tagDatacenter] == req.Datacenter {
				servers = append(servers, s)
			}
		}
	}
	for _, s := range servers {
		if s.State.IsLive() && s.commands < catalog.SinceHistory {
			return fmt.Errorf("%s: the server %s runs an earlier release: %w", wire.NoHistoryYet, s.Name, errUpgrade)
		}
	}
	return nil
}

// explainRefusal names the cause if a leader of an earlier release calls a newer command malformed. A follower refuses
// nothing by itself, because its gossip may be out of date.
func (s *server) explainRefusal(command []byte, resp *wire.Response) {
	if err := s.allCanApply(command); err != nil && resp.Why() == wire.ReasonMalformed {
		resp.Err = err.Error()
	}
}

// allKnow names a server that does not know the number of a command.
func (s *server) allKnow(kind uint8) error {
	for _, v := range s.config.Servers {
		m := s.n.roster.server(string(v.ID))
		if v.ID != s.n.cfg.Raft.ID && m.ID != "" && kind > m.commands {
			return tooNew(m.Name)
		}
	}
	return nil
}

// knownToAll is the greatest number of a command that all servers know.
func (s *server) knownToAll() uint8 {
	kind := catalog.NewestCommand()
	for s.allKnow(kind) != nil {
		kind--
	}
	return kind
}

func tooNew(server string) error {
	return fmt.Errorf("the server %s runs an earlier release that does not support this change: %w", server, errUpgrade)
}

// commandsOf reads the tag of a server.
func commandsOf(tag string) uint8 {
	n, err := strconv.ParseUint(tag, 10, 8)
	if err != nil {
		return untoldCommands
	}
	return uint8(n)
}

func ownCommands() string { return strconv.Itoa(int(catalog.NewestCommand())) }
