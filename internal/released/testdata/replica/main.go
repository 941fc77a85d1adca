// Command replica is a user's program that builds with the last release and with today's code. It reads one order from
// each line of its input, and responds with one line: a number applies so many commands, and 0 reads the state.
//
//	replica FOLDER RESULT-BYTES ADDRESS PEER...
package main

import (
	"context"
	"fmt"
	"hash/crc32"
	"io"
	"math/rand/v2"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"concord/replica"
	"concord/transport/sockets"
)

// counter counts commands, and keeps a checksum of their order.
type counter struct {
	n, resultBytes int
	sum            uint32
}

func (c *counter) Apply(_ uint64, command []byte) []byte {
	c.n, c.sum = c.n+1, crc32.Update(c.sum, crc32.IEEETable, command)
	return make([]byte, c.resultBytes)
}

func (c *counter) Snapshot() io.WriterTo { return strings.NewReader(fmt.Sprint(c.n, c.sum)) }

func (c *counter) Restore(r io.Reader) error {
	_, err := fmt.Fscan(r, &c.n, &c.sum)
	return err
}

func main() {
	c := &counter{resultBytes: must(strconv.Atoi(os.Args[2]))}
	r := must(replica.Start(replica.Config{Machine: c, Dir: os.Args[1], Transport: must(sockets.Listen(os.Args[3])),
		Peers: os.Args[4:], Options: replica.Options{AllowDivergence: true}}))
	go func() { panic(r.Wait()) }()
	for {
		var commands int64
		if _, err := fmt.Scan(&commands); err != nil {
			return
		}
		ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
		if commands == 0 {
			must(0, r.Read(ctx, func() { fmt.Println(c.n, c.sum) }))
		} else {
			load(ctx, r, commands)
			fmt.Println("acknowledged")
		}
		cancel()
	}
}

// load applies up to 2,000 commands a second.
func load(ctx context.Context, r *replica.Replica, commands int64) {
	var begun atomic.Int64
	var clients sync.WaitGroup
	for range 50 {
		clients.Go(func() {
			for pace := time.Tick(25 * time.Millisecond); begun.Add(1) <= commands; <-pace {
				must(r.Apply(ctx, fmt.Append(nil, rand.Uint64())))
			}
		})
	}
	clients.Wait()
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
