subject: raft
title: Raft and Multi-Paxos, with and without batches
about: >
  The costs are those of the study paxi. They do not grow with a message's size, so a batch is free, and the client's request
  is soon the only cost. Both protocols read through the log.
seeds: 2
settings: {scenario: load, think-time: none, client-round-trip: 427us, latency: 213.5us, disk: none, read-mode: log,
  send-cost: 1.82us, receive-cost: 25.82us, request-cost: 27.64us, write-bytes: 8, warm-up: 100ms, duration: 1s}
vary: {clients: [4, 8, 16, 64, 256], servers: [3, 5, 9]}
variants:
  - {name: Raft}
  - {name: Raft without batches, set: {batches: off, max-append-entries: 1}}
  - {name: Multi-Paxos, set: {protocol: multi-paxos}}
  - {name: Multi-Paxos without batches, set: {protocol: multi-paxos, batches: off}}
table: [{measure: requests}, {measure: request-latency}, {measure: messages-per-request}]
plots:
  - {name: paxi-batches, title: "Five servers, with and without batches", measure: request-latency, x: requests, log: y,
    where: {servers: 5}}
  - {name: paxi-batches-servers, title: Throughput with 256 clients, measure: requests, x: servers, where: {clients: 256}}
quick: {seeds: 1, settings: {duration: 100ms}, vary: {clients: [4, 256]}}
