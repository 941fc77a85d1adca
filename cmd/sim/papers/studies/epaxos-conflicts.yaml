subject: raft
title: "EPaxos: the latency of five replicas, by the rate of conflicts"
about: >
  Figure 4 of Moraru, Andersen and Kaminsky, SOSP 2013, with ten clients at each site. We have the paper's round trips only between
  CA, VA and EU. Those of OR and JP are our choice, so only the ratios are compared. A tenth of the requests are reads, so
  that the runs have a verdict.
seeds: 3
settings: {protocol: epaxos, scenario: load, servers: 5, latency: sites.csv, clients: 50, think-time: none, write-share: 90,
  write-bytes: 16, disk: none, warm-up: 1s, duration: 10s}
vary: {conflicts: [0, 2, 100]}
table: [{measure: commit-p50}, {measure: commit-p99}, {measure: read-p50}, {measure: fast-path}]
plots:
  - {name: epaxos-conflicts, measure: commit-p50, x: site}
  - {name: epaxos-conflicts-tail, measure: commit-p99, x: site}
published:
  - {measure: commit-p50, percent-of: {conflicts: 0}, where: {conflicts: 2, site: VA}, value: 100, source: figure 4}
  - {measure: commit-p50, percent-of: {conflicts: 0}, where: {conflicts: 2, site: EU}, value: 100, source: figure 4}
  - {measure: commit-p50, percent-of: {conflicts: 0}, where: {conflicts: 100, site: VA}, value: 204, source: "figure 4: 163 of 80 ms"}
  - {measure: commit-p50, percent-of: {conflicts: 0}, where: {conflicts: 100, site: EU}, value: 202, source: "figure 4: 303 of 150 ms"}
quick: {seeds: 1, settings: {duration: 2s}}
files:
  sites.csv: |
    RTT ms,CA,VA,EU,OR,JP
    CA,,85,156,20,120
    VA,85,,90,80,180
    EU,156,90,,170,270
    OR,20,80,170,,120
    JP,120,180,270,120,
