# The open failures of the search, which appends them here. An entry leaves only with a fix and a test: see
# docs/testing.md.

- id: fb5a3c4cf
  job: seeds/liveness
  commit: e4f4b79ee08f
  command: go run ./cmd/sim -preset=liveness -from=3028468041000000 -seeds=8
  output: |
    exactly once violated at 10m33.968401906s of seed 3028468041000005: the write 1000.32 is in the log at 199 and at 1117
    replay: go test ./sim -preset=liveness -seed=3028468041000005
    8 seeds, 2.3/s; 28m19s simulated (496x), 135k events/s; 61 faults, 20 elections, 281 writes, 206 reads; 1 failed
    judged 425020 steps of Raft and 79936 of SWIM against the specification
    shrinking the run, for at most 1m0s
    run 1: 8 faults, all operations, 3 servers, 1 agents, 2 clients
    run 2: 8 faults, all operations, 3 servers, 1 agents, 2 clients
    run 10: 7 faults, all operations, 3 servers, 1 agents, 2 clients
    run 14: 6 faults, all operations, 3 servers, 1 agents, 2 clients
    run 19: 5 faults, all operations, 3 servers, 1 agents, 2 clients
    run 29: 5 faults, all operations, 3 servers, 1 agents, 2 clients
    exactly once violated: the write 1000.32 is in the log at 199 and at 1105
    3 servers, 1 agents, 2 clients, all operations, 5 faults
    21.662s thin-link 0
    21.858s no-udp 0
    22.751s pause 0
    29.644s no-udp 1
    33.338s pause 1
    replay: go run ./cmd/sim -repro=repro.json
    exit status 1
