subject: raft
title: "Raft: the throughput with a slow leader"
about: >
  After figure 2 of One-Size-Fits-None (NSDI 2025), which measured etcd. 300 clients await each response, and half of the
  requests are reads. The leader's disk, or what it sends, is faulty for 10 s. The first column is the throughput that remains.
seeds: 5
settings: {servers: 3, election-timeout: 1s, heartbeat-interval: 100ms, read-mode: read-index, clients: 300, keys: 10000,
  think-time: 10ms, retransmit: on, warm-up: 500ms, duration: 10s}
variants:
  - {name: healthy, set: {events: none}}
  - {name: disk +1ms, set: {events: 0s disk leader 2ms-4ms}}
  - {name: disk +10ms, set: {events: 0s disk leader 11ms-13ms}}
  - {name: disk +100ms, set: {events: 0s disk leader 101ms-103ms}}
  - {name: disk +1s, set: {events: 0s disk leader 1001ms-1003ms}}
  - {name: delay 1ms, set: {events: 0s delay leader>all 1ms}}
  - {name: delay 10ms, set: {events: 0s delay leader>all 10ms}}
  - {name: delay 100ms, set: {events: 0s delay leader>all 100ms}}
  - {name: delay 1s, set: {events: 0s delay leader>all 1s}}
  - {name: loss 1%, set: {events: 0s loss leader>all 1}}
  - {name: loss 10%, set: {events: 0s loss leader>all 10}}
  - {name: loss 40%, set: {events: 0s loss leader>all 40}}
  - {name: loss 70%, set: {events: 0s loss leader>all 70}}
table: [{measure: commits, percent-of: {variant: healthy}}, {measure: commits}, {measure: commit}, {measure: read}, {measure: terms}]
plots:
  - {name: slow-leader, title: The throughput that remains, kind: bars, measure: commits, percent-of: {variant: healthy}}
  - {name: slow-leader-writes, title: Writes with a slow leader, measure: throughput, where: {variant: [disk +1s, delay 1s, loss 10%, loss 70%]}}
published:
  - {measure: commits, percent-of: {variant: healthy}, where: {variant: disk +1ms}, value: 90, source: figure 2}
  - {measure: commits, percent-of: {variant: healthy}, where: {variant: disk +10ms}, value: 32, source: figure 2}
  - {measure: commits, percent-of: {variant: healthy}, where: {variant: disk +100ms}, value: 6, source: figure 2}
  - {measure: commits, percent-of: {variant: healthy}, where: {variant: disk +1s}, value: 2, source: figure 2}
  - {measure: commits, percent-of: {variant: healthy}, where: {variant: delay 1ms}, value: 98, source: figure 2}
  - {measure: commits, percent-of: {variant: healthy}, where: {variant: delay 10ms}, value: 82, source: figure 2}
  - {measure: commits, percent-of: {variant: healthy}, where: {variant: delay 100ms}, value: 25, source: figure 2}
  - {measure: commits, percent-of: {variant: healthy}, where: {variant: delay 1s}, value: 4, source: figure 2}
  - {measure: commits, percent-of: {variant: healthy}, where: {variant: loss 1%}, value: 99, source: figure 2}
  - {measure: commits, percent-of: {variant: healthy}, where: {variant: loss 10%}, value: 47, source: figure 2}
  - {measure: commits, percent-of: {variant: healthy}, where: {variant: loss 40%}, value: 56, source: figure 2}
  - {measure: commits, percent-of: {variant: healthy}, where: {variant: loss 70%}, value: 75, source: figure 2}
quick: {seeds: 1, settings: {clients: 10, duration: 3s}}
