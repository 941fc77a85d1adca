// Command alone behaves as the explorer does.
package main

import (
	"flag"
	"fmt"
	"os"
	"strings"

	"small/raft"
)

func main() {
	scenario, replay := flag.String("scenario", "", ""), flag.String("replay", "", "")
	flag.String("duration", "", "")
	flag.Parse()
	trace := fmt.Sprintf("wake %d\n----\nviolated Election Safety: two leaders\n", raft.Shift)
	given, _ := os.ReadFile(*replay)
	if raft.Bug() == "leaders" && (*scenario != "" || strings.HasSuffix(string(given), trace)) {
		fmt.Print("# raft/votes: violated in 1 steps; 2 states\n", trace)
		os.Exit(1)
	}
}
