subject: raft
title: "EPaxos: the latency of a commit at three sites"
about: >
  Figure 4 of Moraru, Andersen and Kaminsky, SOSP 2013, with ten clients at each site, and the leader of Multi-Paxos in CA. The
  round trips between the sites are the paper's, and the published medians are read from its bars. Nothing is fitted. A tenth of
  the requests are reads, so that the runs have a verdict.
seeds: 3
settings: {scenario: load, servers: 3, latency: sites.csv, leader-region: CA, clients: 30, think-time: none, write-share: 90,
  write-bytes: 16, conflicts: 100, disk: none, warm-up: 1s, duration: 10s}
vary: {protocol: [epaxos, multi-paxos]}
table: [{measure: commit-p50}, {measure: commit-p99}]
plots: [{name: epaxos, measure: commit-p50, x: site}]
published:
  - {measure: commit-p50, where: {protocol: epaxos, site: CA}, value: 87, source: figure 4}
  - {measure: commit-p50, where: {protocol: epaxos, site: VA}, value: 87, source: figure 4}
  - {measure: commit-p50, where: {protocol: epaxos, site: EU}, value: 94, source: figure 4}
  - {measure: commit-p50, where: {protocol: multi-paxos, site: CA}, value: 87, source: figure 4}
  - {measure: commit-p50, where: {protocol: multi-paxos, site: VA}, value: 174, source: figure 4}
  - {measure: commit-p50, where: {protocol: multi-paxos, site: EU}, value: 254, source: figure 4}
quick: {seeds: 1, settings: {duration: 2s}}
files:
  sites.csv: |
    RTT ms,CA,VA,EU
    CA,,85,156
    VA,85,,90
    EU,156,90,
