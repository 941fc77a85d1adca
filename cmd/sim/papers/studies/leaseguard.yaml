subject: raft
title: "LeaseGuard: reads and writes during a failover"
about: >
  The leader of three servers crashes under load, and another campaigns after 500 ms. Of the five published modes,
  Concord has only the quorum check. 'git apply cmd/sim/papers/testdata/leaseguard.patch' adds the other four.
seeds: 20
settings: {preset: paper, servers: 3, election-timeout: 500ms, election-spread: 10ms, latency: 157us-225us, disk: 250us,
  writes: 1111, reads: 2222, keys: 1000, warm-up: 400ms, duration: 1550ms, events: 0s crash leader}
variants:
  - {name: quorum check, set: {read-mode: log}}
  - {name: Concord, set: {preset: concord}}
table: [{measure: read-outage, statistic: median}, {measure: outage, statistic: median}, {measure: failed, statistic: median}]
plots:
  - {name: leaseguard-reads, title: Reads during a failover, measure: read-throughput}
  - {name: leaseguard-writes, title: Writes during a failover, measure: throughput, up-to: 2000}
published:
  - {measure: read-outage, statistic: median, where: {variant: quorum check}, value: 551, source: the authors' run}
  - {measure: outage, statistic: median, where: {variant: quorum check}, value: 551, source: the authors' run}
quick: {seeds: 3}
