// Package ipc is Serf's RPC protocol: MessagePack values over a TCP connection or a unix socket. Serf's command line
// and its client libraries talk to an agent with it. A request is a header and, for most commands, a body. Answers have
// the number of their request, and may come in any order. Server is the agent's end, Client the other.
package ipc
