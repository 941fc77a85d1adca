subject: raft
title: "Chain replication: throughput by the share of writes"
about: >
  Section 5.1 of van Renesse and Schneider, OSDI 2004. The paper's experiment is itself a simulation, so nothing is fitted.
  A read costs 5 ms. A write costs 50 ms at the first server, and 20 ms at each other server. Weak reads at a random server.
seeds: 5
settings: {scenario: load, servers: 3, clients: 25, think-time: none, client-round-trip: 2ms, latency: 1ms, disk: none,
  write-bytes: 8, preload: on, warm-up: 3s, duration: 60s}
vary: {write-share: [0, 6, 15, 24, 48]}
variants:
  - {name: chain, set: {protocol: osdi-chain}}
  - {name: primary-backup, set: {protocol: osdi-primary-backup}}
  - {name: weak, set: {protocol: osdi-weak}}
table: [{measure: requests}, {measure: request-latency}, {measure: utilization}]
plots: [{name: chain, measure: requests}]
published:
  - {measure: requests, where: {variant: chain, write-share: 0}, value: 200, source: figure 4b}
  - {measure: requests, where: {variant: chain, write-share: 6}, value: 169, source: figure 4b}
  - {measure: requests, where: {variant: chain, write-share: 15}, value: 133, source: figure 4b}
  - {measure: requests, where: {variant: chain, write-share: 24}, value: 84, source: figure 4b}
  - {measure: requests, where: {variant: chain, write-share: 48}, value: 42, source: figure 4b}
  - {measure: requests, where: {variant: primary-backup, write-share: 0}, value: 200, source: figure 4b}
  - {measure: requests, where: {variant: primary-backup, write-share: 6}, value: 129, source: figure 4b}
  - {measure: requests, where: {variant: primary-backup, write-share: 15}, value: 85, source: figure 4b}
  - {measure: requests, where: {variant: primary-backup, write-share: 24}, value: 63, source: figure 4b}
  - {measure: requests, where: {variant: primary-backup, write-share: 48}, value: 37, source: figure 4b}
  - {measure: requests, where: {variant: weak, write-share: 0}, value: 573, source: figure 4b}
  - {measure: requests, where: {variant: weak, write-share: 6}, value: 220, source: figure 4b}
  - {measure: requests, where: {variant: weak, write-share: 15}, value: 112, source: figure 4b}
  - {measure: requests, where: {variant: weak, write-share: 24}, value: 75, source: figure 4b}
  - {measure: requests, where: {variant: weak, write-share: 48}, value: 40, source: figure 4b}
quick: {seeds: 2, settings: {duration: 10s}}
