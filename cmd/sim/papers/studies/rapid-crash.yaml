subject: gossip
title: "Rapid: ten crashes, and their traffic"
about: >-
  Ten members crash at once. The variant memberlist is that of the study rapid. The paper does not say over which time its
  table 2 averages, and our mean is over the minute after the crashes. Our bytes depend on our own encodings.
seeds: 3
settings: {events: 0s crash n0-n9, duration: 60s}
vary:
  members: [1000]
variants:
  - {name: memberlist, set: {preset: lifeguard, suspicion-mult: 4, push-pull-interval: 3m, reconnects: off}}
  - {name: Concord}
  - {name: Rapid, set: {protocol: rapid}}
table: [{measure: all-failed}, {measure: detected}, {measure: false-positives}, {measure: bytes}, {measure: busiest-sender},
  {measure: busiest-second}]
plots: [{name: rapid-crash, measure: view-size}]
published:
  - {measure: bytes, where: {members: 1000, variant: memberlist}, value: 640, source: "Rapid, table 2"}
  - {measure: bytes, where: {members: 1000, variant: Rapid}, value: 710, source: "Rapid, table 2"}
  - {measure: busiest-second, where: {members: 1000, variant: memberlist}, value: 8040, source: "Rapid, table 2"}
  - {measure: busiest-second, where: {members: 1000, variant: Rapid}, value: 11370, source: "Rapid, table 2"}
quick: {seeds: 1, vary: {members: [64]}}
