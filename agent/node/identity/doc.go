// Package identity decides which cluster an agent belongs to. It is a state machine without I/O: its inputs are claims
// in gossip, the responses of servers and the time, and its outputs are calls of a [Host].
//
// # The rules
//
//  1. A cluster that has a leader never yields. A server stops only for a successor by recovery, and only if no server
//     of its own cluster has a leader.
//  2. A server that has seen a cluster in its pool bootstraps no other, until that one is given up (former.go).
//  3. An agent whose cluster has no live server follows a cluster that descends from it, by a recovery or a backup.
//  4. It follows any other cluster only if that replaces its own: the new servers say so (Config.Replaces). Their names
//     and addresses prove nothing, because servers that start without their volumes keep both.
//  5. It moves at once if an operator says so: by a join, or by a retry_join that leads elsewhere.
//
// kinship.go says what another cluster is to an agent, and the table in step.go what the agent does about it. Before it
// yields, an agent polls its own servers. If one has a leader, the other cluster is a neighbour, such as a drill. No
// server ever stops for a neighbour, and an agent follows one only if retry_join leads nowhere else.
package identity
