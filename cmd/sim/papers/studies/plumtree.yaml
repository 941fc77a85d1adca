subject: gossip
title: "Plumtree: the messages of one broadcast"
about: >-
  Each member has five neighbors in a fixed random overlay. One broadcast in the warm-up builds the tree, and the next
  broadcast of the same member is measured.
seeds: 5
settings: {protocol: plumtree, transport: tcp, events: 0s update n0, warm-up-updates: 1, duration: 2s}
variants:
  - {name: eager gossip, set: {prune: off}}
  - {name: Plumtree}
vary:
  members: [10000]
table: [{measure: payloads}, {measure: control}, {measure: reach}, {measure: last-delivery}, {measure: bytes}]
plots: [{name: plumtree, measure: payloads, x: variant}]
published:
  - {measure: payloads, where: {members: 10000, variant: eager gossip}, value: 39984, source: "TR-07-14, table 1"}
  - {measure: payloads, where: {members: 10000, variant: Plumtree}, value: 9999, source: "TR-07-14, table 1"}
  - {measure: control, where: {members: 10000, variant: Plumtree}, value: 29987, source: "TR-07-14, table 1"}
quick: {seeds: 2, vary: {members: [100]}}
