subject: raft
title: "PigPaxos against Paxos: latency against throughput"
about: >
  The costs are those of the study pigpaxos, and were not fitted to these curves. The published values are where the curves of
  Paxos end. The paper's figure 11 has 2,910 for the 25 servers of its figure 7.
seeds: 3
settings: {scenario: load, think-time: none, client-round-trip: 400us, latency: 200us, disk: none, write-bytes: 8,
  request-cost: 66us, send-cost: 7us, receive-cost: 7us, warm-up: 100ms, duration: 300ms}
vary: {clients: [1, 4, 8, 16, 32, 64]}
variants:
  - {name: "Paxos with 5 servers", set: {protocol: paxos, servers: 5}}
  - {name: "Paxos with 9 servers", set: {protocol: paxos, servers: 9}}
  - {name: "Paxos with 25 servers", set: {protocol: paxos, servers: 25}}
  - {name: "PigPaxos with 25 servers", set: {protocol: pigpaxos, servers: 25, groups: 3}}
table: [{measure: requests}, {measure: request-latency}, {measure: utilization}]
plots: [{name: pigpaxos-paxos, measure: request-latency, x: requests}]
published:
  - {measure: requests, where: {variant: "Paxos with 5 servers", clients: 64}, value: 10200, source: figure 9}
  - {measure: requests, where: {variant: "Paxos with 9 servers", clients: 64}, value: 5450, source: figure 10}
  - {measure: requests, where: {variant: "Paxos with 25 servers", clients: 64}, value: 1990, source: figure 7}
quick: {seeds: 1, settings: {warm-up: 40ms, duration: 100ms}, vary: {clients: [1, 64]}}
