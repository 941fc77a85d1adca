# A register saves the time of its last write. With a flaw, it ignores a write whose time seems older.
cat >main.go <<'END'
package main

import (
	"fmt"
	"strings"
	"time"

	"concord/protocol"
	"concord/sim/lab"
)

type register struct {
	env     *protocol.Env
	flawed  bool
	Written time.Duration
	Value   string
}

func (*register) OnMessage(protocol.Addr, []byte) {}
func (*register) OnTimer()                        {}

func (n *register) OnRequest(c *protocol.Call) {
	value, writes := strings.CutPrefix(c.Request.(string), "write ")
	if !writes {
		c.Respond(n.Value)
		return
	}
	if !n.flawed || n.env.Now() >= n.Written {
		n.Written, n.Value = n.env.Now(), value
		n.env.Save(n)
	}
	c.Respond("ok")
}

func main() {
	for _, flawed := range []bool{true, false} {
		s, failures := lab.Protocol(func(env *protocol.Env) (protocol.Node, error) {
			n := &register{env: env, flawed: flawed}
			return n, env.Load(n)
		}, lab.Register), 0
		s.Nodes = 1
		for seed := range uint64(50) {
			if run, err := s.Run(seed + 1); err != nil {
				panic(err)
			} else if run.Violation != nil {
				failures++
			}
		}
		fmt.Print(failures, " ")
	}
	fmt.Println()
}
END
go build -C "$SOURCES" -trimpath -buildvcs=false -o "$PWD/program" "$PWD/main.go"
./program >failures
read -r flawed correct <failures
wrong [ "$flawed" = 0 ]
right [ "$correct" = 0 ]
