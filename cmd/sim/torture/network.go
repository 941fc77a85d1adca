package torture

import (
	"context"
	"errors"
	"fmt"
	"os/exec"

	"concord/agent/test/agentproc"
)

// place is a server's place in the network.
type place struct {
	agentproc.Ports
	bind   string   // address to the other servers
	client string   // address to the clients
	enter  []string // command that runs another in the server's network namespace
}

// network gives each server a place. In namespaces of its own, each server has two interfaces. One is on a bridge with
// the other servers, and a partition moves it to a second bridge. The other leads to the clients, and stays. On
// loopback there are no partitions.
type network struct {
	places  []place
	holders []*exec.Cmd // each keeps a namespace alive
}

const (
	bridge      = "servers"
	otherBridge = "apart"
	clientsSide = "clients"
)

// isolated tells whether the network can be partitioned.
func (n *network) isolated() bool { return len(n.holders) > 0 }

// onLoopback gives each server free ports.
func onLoopback(servers int) (*network, error) {
	n := &network{}
	for range servers {
		ports, err := agentproc.FreePorts()
		if err != nil {
			return nil, err
		}
		n.places = append(n.places, place{Ports: ports, bind: "127.0.0.1", client: "127.0.0.1"})
	}
	return n, nil
}

// inNamespaces builds the network. The process must be in a network namespace of its own already (see enterNamespace).
func inNamespaces(servers int) (n *network, err error) {
	n = &network{}
	defer func() {
		if err != nil {
			n.close()
		}
	}()
	if err := ip("link", "set", "lo", "up"); err != nil {
		return n, err
	}
	for _, b := range []string{bridge, otherBridge, clientsSide} {
		if err := errors.Join(ip("link", "add", b, "type", "bridge"), ip("link", "set", b, "up")); err != nil {
			return n, err
		}
	}
	// The clients are at one side. At the other there is a place for a stranger.
	if err := errors.Join(ip("addr", "add", "10.78.0.1/24", "dev", clientsSide), ip("addr", "add", "10.77.0.1/24", "dev", bridge)); err != nil {
		return n, err
	}
	for i := range servers {
		p, err := n.addNamespace(i)
		if err != nil {
			return n, err
		}
		n.places = append(n.places, p)
	}
	return n, nil
}

// addNamespace makes the namespace of server i. It lives as long as the process that was begun in it.
func (n *network) addNamespace(i int) (place, error) {
	holder := inOwnNetwork("cat")
	if _, err := holder.StdinPipe(); err != nil { // never closed: cat ends when this process does
		return place{}, err
	}
	if err := holder.Start(); err != nil {
		return place{}, fmt.Errorf("network namespace of server %d: %w", i+1, err)
	}
	n.holders = append(n.holders, holder)
	pid := fmt.Sprint(holder.Process.Pid)
	inside := []string{"nsenter", "-t", pid, "-n", "--"}
	p := place{bind: fmt.Sprintf("10.77.0.%d", 11+i), client: fmt.Sprintf("10.78.0.%d", 11+i), enter: inside,
		Ports: agentproc.Ports{HTTP: 8500, DNS: 8600, RPC: 8300, LAN: 8301, WAN: -1}}
	for _, side := range []struct{ outer, inner, bridge, addr string }{
		{port(i), "eth0", bridge, p.bind},
		{fmt.Sprintf("c%d", i), "eth1", clientsSide, p.client},
	} {
		err := errors.Join(
			ip("link", "add", side.outer, "type", "veth", "peer", "name", side.inner, "netns", pid),
			ip("link", "set", side.outer, "master", side.bridge),
			ip("link", "set", side.outer, "up"),
			run(append(inside, "ip", "addr", "add", side.addr+"/24", "dev", side.inner)),
			run(append(inside, "ip", "link", "set", side.inner, "up")))
		if err != nil {
			return place{}, err
		}
	}
	return p, run(append(inside, "ip", "link", "set", "lo", "up"))
}

func port(i int) string { return fmt.Sprintf("s%d", i) }

// split parts the servers whose side is true from the others.
func (n *network) split(side []bool) error {
	var err error
	for i, apart := range side {
		b := bridge
		if apart {
			b = otherBridge
		}
		err = errors.Join(err, ip("link", "set", port(i), "master", b))
	}
	return err
}

// heal ends every partition.
func (n *network) heal() error {
	if !n.isolated() {
		return nil
	}
	return n.split(make([]bool, len(n.places)))
}

func (n *network) close() {
	for _, h := range n.holders {
		h.Process.Kill()
		h.Wait()
	}
}

func ip(args ...string) error { return run(append([]string{"ip"}, args...)) }

func run(args []string) error {
	_, err := agentproc.Output(context.Background(), args[0], args[1:]...)
	return err
}
