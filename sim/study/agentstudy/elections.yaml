subject: agents
title: Elections with and without the hint for a vanished leader
about: >
  Three servers and a client agent, for five minutes in each run. A starved process stalls after each 1 to 5 s of work. A lone
  stall comes once, after three minutes of calm.
seeds: 20
settings: {clients: 1}
vary:
  fast-failover: [off, on]
variants:
  - {name: calm}
  - {name: 10 % loss, set: {loss: 10}}
  - {name: 30 % loss, set: {loss: 30}}
  - {name: leader starved up to 1.5 s, set: {stall: 0s-1500ms, respite: 1s-5s}}
  - {name: leader starved up to 2.5 s, set: {stall: 0s-2500ms, respite: 1s-5s}}
  - {name: leader starved up to 4 s, set: {stall: 0s-4s, respite: 1s-5s}}
  - {name: all starved up to 2.5 s, set: {stall: 0s-2500ms, respite: 1s-5s, stalled: all}}
  - {name: lone stall of 1.3 s, set: {stall: 1300ms, respite: 180s-181s}}
  - {name: lone stall of 2 s, set: {stall: 2s, respite: 180s-181s}}
table: [{measure: elections, statistic: sum}, {measure: replaced}]
quick: {seeds: 1}
