// Command concord is the program: an agent, as a server or a client, and the command line that talks to one.
package main

import "concord/agent/cli/program"

func main() { program.Main() }
