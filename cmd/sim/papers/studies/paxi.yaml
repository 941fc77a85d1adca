subject: raft
title: "Paxi: Paxos without batches, beside an author's model (not the paper's figure)"
about: >
  The published values are from an author's model (acharapko/ppm), and are not the figures of the paper (Ailijiang, Charapko
  and Demirbas, SIGMOD 2019). The costs are that model's, for messages of 100 bytes, so nothing is fitted. The model charges a
  broadcast once, and we charge each copy.
seeds: 3
settings: {protocol: paxos, scenario: load, think-time: none, client-round-trip: 427us, latency: 213.5us, disk: none,
  send-cost: 1.82us, receive-cost: 25.82us, request-cost: 27.64us, write-bytes: 8, warm-up: 100ms, duration: 1s}
vary: {clients: [1, 2, 4, 6, 8, 12, 16, 24, 32, 128], servers: [3, 5, 9]}
table: [{measure: requests}, {measure: request-latency}, {measure: utilization}]
plots: [{name: paxi, measure: request-latency, x: requests, log: y}]
published:
  - {measure: requests, where: {servers: 3, clients: 128}, value: 12333, source: "author's model"}
  - {measure: requests, where: {servers: 5, clients: 128}, value: 7535, source: "author's model"}
  - {measure: requests, where: {servers: 9, clients: 128}, value: 4238, source: "author's model"}
  - {measure: request-latency, where: {servers: 3, clients: 1}, value: 0.94, source: "author's model"}
quick: {seeds: 1, settings: {duration: 200ms}, vary: {clients: [1, 128]}}
