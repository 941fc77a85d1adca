// Package failing has tests that fail, so that TestEachPrintedCommandReplaysItsRun can run what they print.
package failing

import (
	"errors"
	"flag"
	"fmt"
	"testing"

	"concord/protocol"
	"concord/sim/interrupt"
	"concord/sim/lab"
	"concord/sim/virtual"
)

func TestLab(t *testing.T) {
	t.Run("Paxos (f+1), Lamport's", func(t *testing.T) {
		lab.Test(t, lab.Protocol(func(*protocol.Env) (protocol.Node, error) { return nil, errors.New("no start") }, lab.Register))
	})
}

var selection = flag.String("interrupt", "all", interrupt.Usage)

// frail is a cluster that no crash may hit.
type frail struct{ err error }

func (f *frail) Running() []int    { return []int{0, 1, 2} }
func (f *frail) Probe()            {}
func (f *frail) CutOff(int) func() { return func() {} }

func (f *frail) Crash(server int) func() {
	f.err = fmt.Errorf("server %d has lost its data", server)
	return func() {}
}

func TestRepair(t *testing.T) {
	interrupt.Test(t, "cmd/sim/testdata/failing", *selection, []interrupt.Repair{{Name: "two-writes", Play: func(r *interrupt.Run) error {
		var f frail
		r.Begin(virtual.NewTimeline(), &f)
		r.AfterWrite(1, "first")
		r.AfterWrite(2, "second")
		r.End()
		return f.err
	}}})
}
