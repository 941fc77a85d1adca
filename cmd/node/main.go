// Command node is the program under the name that the design uses. cmd/concord is the same.
package main

import "concord/agent/cli/program"

func main() { program.Main() }
