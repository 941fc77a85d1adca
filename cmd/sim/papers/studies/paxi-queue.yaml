subject: raft
title: One processor's queue against the formula for M/D/1
about: >
  One server takes s = 1 ms for each request of a Poisson stream. At a utilization of u, the mean latency is s + us / (2(1-u)).
seeds: 5
settings: {protocol: paxos, scenario: load, servers: 1, disk: none, request-cost: 1ms, arrivals: poisson, write-bytes: 8,
  warm-up: 1s, duration: 100s}
vary: {rate: [200, 400, 600, 800, 900, 1100]}
table: [{measure: requests}, {measure: request-latency}, {measure: utilization}]
plots: [{name: paxi-queue, measure: request-latency, x: requests}]
published:
  - {measure: request-latency, where: {rate: 200}, value: 1.125, source: formula}
  - {measure: request-latency, where: {rate: 400}, value: 1.333, source: formula}
  - {measure: request-latency, where: {rate: 600}, value: 1.75, source: formula}
  - {measure: request-latency, where: {rate: 800}, value: 3, source: formula}
quick: {seeds: 2, settings: {duration: 50s}, vary: {rate: [400, 800, 1100]}}
