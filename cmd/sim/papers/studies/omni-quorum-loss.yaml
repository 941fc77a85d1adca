subject: raft
title: "Omni-Paxos: quorum loss"
about: Only one follower of five servers keeps its links.
seeds: 10
settings: {events: 0s cut others/others,
  warm-up: 5s, duration: 60s, writes: 100, write-bytes: 8, reads: 10}
variants:
  - {name: Raft, set: {preset: paper, election-timeout: 500ms, heartbeat-interval: 100ms}}
  - {name: PreVote+CheckQuorum, add: {prevote: on, check-quorum: on}}
  - {name: Multi-Paxos, set: {protocol: multi-paxos, election-timeout: 500ms, heartbeat-interval: 100ms}}
  - {name: Multi-Paxos+step-down, add: {protocol: multi-paxos-step-down}}
  - {name: Concord}
table: [{measure: outage}, {measure: commits}, {measure: terms}]
plots: [{name: omni-quorum-loss, title: "Committed writes in quorum loss", measure: throughput, kind: series}]
published:
  - {measure: outage, where: {variant: Raft}, value: 1824, source: Omni-Paxos artifact}
  - {measure: outage, where: {variant: PreVote+CheckQuorum}, value: 1548, source: Omni-Paxos artifact}
  - {measure: outage, where: {variant: Multi-Paxos}, value: 60000, source: Omni-Paxos artifact}
quick: {seeds: 2, settings: {warm-up: 1s, duration: 4s}}
