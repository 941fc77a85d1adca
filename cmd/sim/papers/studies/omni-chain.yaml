subject: raft
title: "Omni-Paxos: a chain of three servers"
about: The link between the leader and one follower is cut.
seeds: 10
settings: {servers: 3, events: 0s cut leader/follower,
  warm-up: 5s, duration: 60s, writes: 100, write-bytes: 8, reads: 10}
variants:
  - {name: Raft, set: {preset: paper, election-timeout: 500ms, heartbeat-interval: 100ms}}
  - {name: PreVote+CheckQuorum, add: {prevote: on, check-quorum: on}}
  - {name: Multi-Paxos, set: {protocol: multi-paxos, election-timeout: 500ms, heartbeat-interval: 100ms}}
  - {name: Multi-Paxos+step-down, add: {protocol: multi-paxos-step-down}}
  - {name: Concord}
table: [{measure: outage}, {measure: commits}, {measure: terms}]
plots: [{name: omni-chain, title: "Committed writes in a chain of three servers", measure: throughput, kind: series}]
published:
  - {measure: commits, percent-of: {variant: Raft}, where: {variant: PreVote+CheckQuorum}, value: 104, source: Omni-Paxos artifact}
  - {measure: commits, percent-of: {variant: Raft}, where: {variant: Multi-Paxos}, value: 79, source: Omni-Paxos artifact}
quick: {seeds: 2, settings: {warm-up: 1s, duration: 4s}}
