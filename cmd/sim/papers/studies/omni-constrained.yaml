subject: raft
title: "Omni-Paxos: a constrained election"
about: A follower loses the leader, so its log falls behind. Then only this follower keeps its other links.
seeds: 10
settings: {events: [0s cut leader/follower, 250ms cut others/others],
  warm-up: 5s, duration: 60s, writes: 100, write-bytes: 8, reads: 10}
variants:
  - {name: Raft, set: {preset: paper, election-timeout: 500ms, heartbeat-interval: 100ms}}
  - {name: PreVote+CheckQuorum, add: {prevote: on, check-quorum: on}}
  - {name: Multi-Paxos, set: {protocol: multi-paxos, election-timeout: 500ms, heartbeat-interval: 100ms}}
  - {name: Concord}
table: [{measure: outage}, {measure: commits}, {measure: terms}]
plots: [{name: omni-constrained, title: "Committed writes in a constrained election", measure: throughput, kind: series}]
published:
  - {measure: outage, where: {variant: Raft}, value: 59946, source: Omni-Paxos artifact}
  - {measure: outage, where: {variant: PreVote+CheckQuorum}, value: 59946, source: Omni-Paxos artifact}
  - {measure: outage, where: {variant: Multi-Paxos}, value: 1255, source: Omni-Paxos artifact}
quick: {seeds: 2, settings: {warm-up: 1s, duration: 4s}}
