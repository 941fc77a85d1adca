subject: agents
title: False failures with the default timers of gossip, and with timers that take half of Consul's time
about: >
  Three servers and three client agents, for five minutes in each run. A starved client agent stalls after each 1 to 5 s of
  work. A lone stall comes once, after three minutes of calm.
seeds: 20
vary:
  probe-interval: [1s, 450ms]
  early-proof: [off, on]
variants:
  - {name: calm}
  - {name: 30 % loss, set: {loss: 30}}
  - {name: starved up to 4 s, set: {stall: 0s-4s, respite: 1s-5s, stalled: client}}
  - {name: starved up to 8 s, set: {stall: 0s-8s, respite: 1s-5s, stalled: client}}
  - {name: lone stall of 4 s, set: {stall: 4s, respite: 180s-181s, stalled: client}}
  - {name: lone stall of 6 s, set: {stall: 6s, respite: 180s-181s, stalled: client}}
table: [{measure: false-failures, statistic: sum}, {measure: failed}]
quick: {seeds: 1}
