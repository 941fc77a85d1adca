# A follower's durable machine misses commands. The server stops, and its supervisor starts it again.
cat >main.go <<'END'
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"concord/replica"
	"concord/transport"
	"concord/transport/memory"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

type counter struct {
	n     int
	wrong bool
}

func (c *counter) Apply(uint64, []byte) []byte {
	if c.wrong {
		return []byte("unknown command")
	}
	c.n++
	return []byte("ok")
}

func (c *counter) Snapshot() io.WriterTo     { return strings.NewReader(fmt.Sprint(c.n)) }
func (c *counter) Restore(r io.Reader) error { _, err := fmt.Fscan(r, &c.n); return err }

type durable struct {
	counter
	path string
}

func (d *durable) Open(dir string) (last uint64, err error) {
	d.path = dir + "/counter"
	if saved, _ := os.ReadFile(d.path); len(saved) > 0 {
		_, err = fmt.Sscan(string(saved), &last, &d.n)
	}
	return last, err
}

func (d *durable) EndBatch(last uint64) error { return os.WriteFile(d.path, fmt.Appendln(nil, last, d.n), 0o600) }
func (d *durable) Sync() error                { return nil }
func (d *durable) Close() error               { return nil }

func main() {
	ctx, network := context.Background(), memory.New()
	start := func(name string, d *durable) *replica.Replica {
		return must(replica.Start(replica.Config{Machine: d, Dir: name, Peers: []string{"a"}, Nonvoter: name != "a",
			Transport: network.Endpoint(transport.Addr(name))}))
	}
	a, b := start("a", &durable{}), start("b", &durable{counter: counter{wrong: true}})
	must(0, b.Read(ctx, func() {}))
	must(a.Apply(ctx, nil))
	must(a.Apply(ctx, nil))
	if err := b.Wait(); !errors.Is(err, replica.ErrDiverged) {
		panic(err)
	}
	b.Close()
	d := &durable{}
	if err := start("b", d).Read(ctx, func() { fmt.Println(d.n) }); !errors.Is(err, replica.ErrDiverged) {
		must(0, err)
	}
}
END
go build -C "$SOURCES" -trimpath -buildvcs=false -o "$PWD/program" "$PWD/main.go"
count=$(./program)
wrong [ "$count" = 0 ]
