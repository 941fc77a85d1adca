subject: raft
title: "CRAQ: reads by the length of the chain, with a fitted size of headers"
about: >
  Figure 5 of Terrace and Freedman, USENIX ATC 2009, without writes. We infer that the links of 100 Mbit/s are the limit. The
  108 bytes of headers are fitted to the plain chain with values of 500 bytes. The clients and the latency are our choice.
seeds: 3
settings: {scenario: load, clients: 512, think-time: none, client-round-trip: 400us, latency: 200us, disk: none,
  bandwidth: 100Mbit, header-bytes: 108, write-share: 0, preload: on, duration: 1s}
vary: {servers: [3, 5, 7], protocol: [chain, craq], write-bytes: [500, 5000]}
table: [{measure: requests}, {measure: request-latency}]
plots: [{name: craq, measure: requests, where: {write-bytes: 500}}]
published:
  - {measure: requests, where: {protocol: chain, servers: 3, write-bytes: 500}, value: 20552, source: figure 5}
  - {measure: requests, where: {protocol: craq, servers: 3, write-bytes: 500}, value: 59882, source: figure 5}
  - {measure: requests, where: {protocol: craq, servers: 5, write-bytes: 500}, value: 99466, source: figure 5}
  - {measure: requests, where: {protocol: craq, servers: 7, write-bytes: 500}, value: 138833, source: figure 5}
  - {measure: requests, where: {protocol: chain, servers: 3, write-bytes: 5000}, value: 2275, source: text}
  - {measure: requests, where: {protocol: craq, servers: 3, write-bytes: 5000}, value: 6808, source: text}
quick: {seeds: 1, settings: {duration: 300ms}}
