// Package socketnode runs one node of a study in a process of its own, on protocol/runner and TCP over loopback.
//
// The study's program starts itself again for each node, and that process calls [Serve]. The two talk over the node's
// standard input and output, which also carry the clients' requests. The node sleeps for its modelled costs, its disk and
// its latency, all stretched by one factor. A sleeping node needs no core, so two cores suffice for many nodes.
package socketnode

import (
	"encoding/gob"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"time"

	"concord/protocol"
	"concord/sim/study"
	"concord/sim/study/ownnode"
	"concord/sim/virtual"
)

// Config is a node's part of a study's settings.
type Config struct {
	// Protocol is the result of study.Chosen.Given. The process has the same defaults, also in unexported fields.
	Protocol study.Pairs
	Timeouts protocol.Timeouts
	// Follows postpones the node's timer during the start, so that another node campaigns first.
	Follows bool

	// Names and Regions have the name and the region of each node, and Index is this node's place among them.
	Names, Regions []string
	Index          int
	Seed           uint64
	// Secret keeps other programs on the machine out of the cluster.
	Secret []byte
	// Dir is set by Start. It has only the runner's lock, because the node's disk is in memory.
	Dir string

	Costs       study.Costs
	HeaderBytes int
	Latency     virtual.Matrix
	Disk        virtual.Span
}

// Order is a message to a node. The first order has Addresses, and each later order has a Scale or a Request.
type Order struct {
	// Addresses has the address of each node, in the order of their names.
	Addresses []string
	// Scale ends the start, during which nothing is modelled. From then on, each modelled time takes so many times as long.
	Scale float64
	// Request is a number from 1 for the response, and Text is the request itself.
	Request uint64
	Text    string
}

// Report is a message from a node. The first report has only the Address.
type Report struct {
	Address string
	// Request, if not 0, is the number of the request that has ended.
	Request  uint64
	Response string
	Refused  bool

	Standing
	Work
}

// Standing is what a node believes of itself.
type Standing struct {
	Term  uint64
	Leads bool
	Role  protocol.Role
}

// Work is what a node has done since its last report, in modelled time.
type Work struct {
	Processor, Disk        time.Duration
	Messages, Bytes, Syncs int
	Counts                 ownnode.Counts
	// Late is the time by which the machine has kept the node from its modelled pace.
	Late time.Duration
}

// marker is the variable that makes a process a node.
const marker = "CONCORD_STUDY_NODE"

// IsNode tells whether Start has started this process, which must then call Serve.
func IsNode() bool { return os.Getenv(marker) != "" }

// Process is the study's side of a node.
type Process struct {
	name, dir string
	cmd       *exec.Cmd
	input     io.Closer
	orders    *gob.Encoder
	reports   *gob.Decoder
}

// Start runs this program again, with the command "study".
func Start(cfg Config) (*Process, error) {
	if IsNode() { // each node would start a cluster of its own, without end
		return nil, errors.New("this program cannot be a node on sockets: its main function must call labstudy.Main")
	}
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	p := &Process{name: cfg.Names[cfg.Index], cmd: exec.Command(self, "study")}
	p.cmd.Env, p.cmd.Stderr = append(os.Environ(), marker+"=1"), os.Stderr
	input, errInput := p.cmd.StdinPipe()
	output, errOutput := p.cmd.StdoutPipe()
	if err := errors.Join(errInput, errOutput); err != nil {
		return nil, err
	}
	if p.dir, err = os.MkdirTemp("", "concord-study-"); err != nil {
		return nil, err
	}
	if cfg.Dir, err = p.dir, p.cmd.Start(); err != nil {
		return nil, errors.Join(fmt.Errorf("cannot start the process of %s: %w", p.name, err), os.Remove(p.dir))
	}
	p.input, p.orders, p.reports = input, gob.NewEncoder(input), gob.NewDecoder(output)
	_ = p.orders.Encode(cfg) // Receive reports a process that has ended
	return p, nil
}

// Send passes an order. Receive reports a process that has ended.
func (p *Process) Send(o Order) { _ = p.orders.Encode(o) }

// Receive waits for the next report.
func (p *Process) Receive() (r Report, _ error) {
	if err := p.reports.Decode(&r); err != nil {
		return r, fmt.Errorf("the process of %s has ended, for the reason that it has printed above (%w)", p.name, err)
	}
	return r, nil
}

// Close ends the process, and waits for that.
func (p *Process) Close() {
	const patience = 10 * time.Second
	_ = p.input.Close() // the node ends with its input, also if the study is killed
	kill := time.AfterFunc(patience, func() { _ = p.cmd.Process.Kill() })
	defer kill.Stop()
	_ = p.cmd.Wait()        // Receive has reported an early end
	_ = os.RemoveAll(p.dir) // a node that has panicked leaves it
}
