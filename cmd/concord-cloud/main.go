// Command concord-cloud is the program concord, but its retry_join also finds members by the APIs of clouds. It is a
// module of its own, because that alone needs 54 others.
package main

import (
	"io"
	"log"

	clouds "github.com/hashicorp/go-discover"

	"concord/agent/cli/program"
	"concord/agent/daemon/discover"
)

func main() {
	for name, cloud := range clouds.Providers {
		discover.Add(name, func(args map[string]string) ([]string, error) {
			// The library logs what it asks for, credentials included.
			return cloud.Addrs(args, log.New(io.Discard, "", 0))
		})
	}
	program.Main()
}
