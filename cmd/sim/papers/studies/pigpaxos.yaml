subject: raft
title: "PigPaxos: throughput of 25 servers by relay groups, with fitted costs"
about: >
  Figure 6 of Charapko, Ailijiang and Demirbas, SIGMOD 2021. Both costs are fitted to the figure's random relays: 66 us for a
  request, and 7 us for each message sent or received. The latency is our choice.
seeds: 3
settings: {servers: 25, clients: 150, scenario: load, think-time: none, client-round-trip: 400us, latency: 200us, disk: none, write-bytes: 8,
  request-cost: 66us, send-cost: 7us, receive-cost: 7us, warm-up: 100ms, duration: 600ms}
vary: {groups: 1..5}
variants:
  - {name: random relays, set: {protocol: pigpaxos}}
  - {name: fixed relays, set: {protocol: pigpaxos-fixed}}
table: [{measure: requests}, {measure: request-latency}, {measure: utilization}]
plots: [{name: pigpaxos, measure: requests}]
published:
  - {measure: requests, where: {variant: random relays, groups: 1}, value: 12330, source: figure 6}
  - {measure: requests, where: {variant: random relays, groups: 2}, value: 11120, source: figure 6}
  - {measure: requests, where: {variant: random relays, groups: 3}, value: 9490, source: figure 6}
  - {measure: requests, where: {variant: random relays, groups: 4}, value: 8410, source: figure 6}
  - {measure: requests, where: {variant: random relays, groups: 5}, value: 7310, source: figure 6}
  - {measure: requests, where: {variant: fixed relays, groups: 1}, value: 2990, source: figure 6}
  - {measure: requests, where: {variant: fixed relays, groups: 2}, value: 5610, source: figure 6}
  - {measure: requests, where: {variant: fixed relays, groups: 3}, value: 7390, source: figure 6}
  - {measure: requests, where: {variant: fixed relays, groups: 4}, value: 7630, source: figure 6}
  - {measure: requests, where: {variant: fixed relays, groups: 5}, value: 7230, source: figure 6}
quick: {seeds: 1, settings: {warm-up: 60ms, duration: 100ms}, vary: {groups: [1, 3, 5]}}
