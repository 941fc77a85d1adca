subject: gossip
title: "Rapid: members that propose a partial cut"
about: >-
  Two members crash. All observers probe at the same moments, so their alerts leave together, and the latency gives each member
  the alerts in a random order of its own. The published figures are those of the paper's text about figure 11.
seeds: 20
settings: {protocol: rapid, events: 0s crash n0-n1, stagger: off, high: 9, warm-up: 500ms, duration: 6s}
vary:
  low: 1..4
  members: [1000]
table: [{measure: partial-cuts}, {measure: detected}]
plots: [{name: rapid-conflicts, measure: partial-cuts}]
published:
  - {measure: partial-cuts, where: {members: 1000, low: 4}, value: 2, source: "Rapid, section 7"}
  - {measure: partial-cuts, where: {members: 1000, low: 3}, value: 0.5, source: "Rapid, section 7"}
quick: {seeds: 2, vary: {members: [100]}}
