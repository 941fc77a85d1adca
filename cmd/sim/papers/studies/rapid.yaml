subject: gossip
title: "Rapid: views under flapping and one-way loss"
about: >-
  Ten members have faulty links. The variant memberlist has that library's LAN defaults for 1,000 members, without Serf's
  reconnects. The variant Rapid is its cut detection alone. The published figures are read from plots of about 900 s.
seeds: 1
settings: {duration: 200s}
vary:
  members: [1000]
  events: [0s cut all>n0-n9 for 20s every 40s, 0s loss n0-n9>all 80, 0s loss all>n0-n9 80]
variants:
  - {name: memberlist, set: {preset: lifeguard, suspicion-mult: 4, push-pull-interval: 3m, reconnects: off}}
  - {name: Concord}
  - {name: Rapid, set: {protocol: rapid}}
table: [{measure: view-size-dip}, {measure: view-size-mean}, {measure: stay}, {measure: false-positives}, {measure: bytes}]
plots:
  - {name: rapid-flapping, measure: view-size, where: {events: 0s cut all>n0-n9 for 20s every 40s}}
  - {name: rapid-outgoing, measure: view-size, where: {events: 0s loss n0-n9>all 80}}
  - {name: rapid-incoming, measure: view-size, where: {events: 0s loss all>n0-n9 80}}
published:
  - {measure: view-size-dip, where: {members: 1000, events: 0s cut all>n0-n9 for 20s every 40s, variant: "memberlist,Concord"},
    value: 991, source: "memberlist in figure 9"}
  - {measure: view-size-dip, where: {members: 1000, events: 0s loss n0-n9>all 80, variant: "memberlist,Concord"},
    value: 992, source: "memberlist in figure 10"}
  - {measure: view-size-dip, where: {members: 1000, events: 0s cut all>n0-n9 for 20s every 40s, variant: Rapid},
    value: 990, source: "Rapid in figure 9"}
  - {measure: view-size-dip, where: {members: 1000, events: 0s loss n0-n9>all 80, variant: Rapid},
    value: 990, source: "Rapid in figure 10"}
quick: {settings: {duration: 60s}, vary: {members: [32]}}
patient: {settings: {duration: 900s}}
