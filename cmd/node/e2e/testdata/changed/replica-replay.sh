# A server restarts with a version of its program that misreads the stored commands.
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

func main() {
	ctx, c := context.Background(), &counter{wrong: os.Args[1] == "faulty"}
	r := must(replica.Start(replica.Config{Machine: c, Dir: "data", Peers: []string{"a"},
		Transport: memory.New().Endpoint("a")}))
	defer r.Close()
	for i := 0; i < 10 && os.Args[1] == "write"; i++ {
		must(r.Apply(ctx, nil))
	}
	if err := r.Read(ctx, func() { fmt.Println(c.n) }); !errors.Is(err, replica.ErrDiverged) {
		must(0, err)
	}
}
END
go build -C "$SOURCES" -trimpath -buildvcs=false -o "$PWD/program" "$PWD/main.go"
[ "$(./program write)" = 10 ]
count=$(./program faulty)
[ "$(./program read)" = 10 ]
wrong [ "$count" = 0 ]
