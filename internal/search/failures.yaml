# The open failures of the search, which appends them here. An entry leaves only with a fix and a test: see
# docs/testing.md.

- id: f6924f743
  job: seeds/survivor
  commit: f6e30b9d69cb
  command: go run ./cmd/sim -preset=survivor -from=547520739000000 -seeds=8
  output: |
    recovery violated at 17.141822654s of seed 547520739000001: server-2 cannot start: the raft log is corrupt: entry 223 is missing: if a quorum of the other servers is up, remove this server's data directory, so that it joins again and gets a snapshot; if not, run `operator raft recover` first, on all
    replay: go test ./sim -preset=survivor -seed=547520739000001
    6 seeds, 3.0/s; 5m16s simulated (158x), 66k events/s; 46 faults, 24 elections, 1052 writes, 801 reads; 1 failed
    8 seeds, 3.4/s; 7m10s simulated (185x), 83k events/s; 63 faults, 30 elections, 1559 writes, 1166 reads; 1 failed
    judged 192155 steps of Raft and 19794 of SWIM against the specification
    shrinking the run, for at most 1m0s
    run 1: 19 faults, all operations, 5 servers, 1 agents, 4 clients
    run 2: 6 faults, all operations, 5 servers, 1 agents, 4 clients
    run 7: 4 faults, all operations, 5 servers, 1 agents, 4 clients
    run 11: 3 faults, all operations, 5 servers, 1 agents, 4 clients
    run 13: 2 faults, all operations, 5 servers, 1 agents, 4 clients
    run 23: 2 faults, all operations, 5 servers, 1 agents, 4 clients
    recovery violated: server-2 cannot start: the raft log is corrupt: entry 223 is missing: if a quorum of the other servers is up, remove this server's data directory, so that it joins again and gets a snapshot; if not, run `operator raft recover` first, on all servers whose data is intact, with one -
    5 servers, 1 agents, 4 clients, all operations, 2 faults
    8.314s tail-rot 0
    15.539s tail-rot 1
    replay: go run ./cmd/sim -repro=repro.json
    exit status 3
    exit status 1
