# The open failures of the search, which appends them here. An entry leaves only with a fix and a test: see
# docs/testing.md.

- id: f6323ff25
  job: seeds/lists
  commit: 68eabefb2be7
  command: go run ./cmd/sim -preset=lists -from=1210598817000000 -seeds=8
  output: |
    copies violated at 31.288427356s of seed 1210598817000000: client-8 has a result of *catalog.HealthServiceQuery&{Service:plan-a Tags:[] NodeMeta:map[] PassingOnly:false Mesh:false Merged:false Ingress:true Strict:false} that no server had for that token: {"Value":[{"Node":{"ID":"40000000-0000-4000-8
    replay: go test ./sim -preset=lists -seed=1210598817000000
    3 seeds, 0.5/s; 1m55s simulated (19x), 21k events/s; 30 faults, 9 elections, 96 writes, 82 reads; 1 failed
    4 seeds, 0.5/s; 2m34s simulated (19x), 21k events/s; 45 faults, 13 elections, 112 writes, 91 reads; 1 failed
    copies violated at 33.365496849s of seed 1210598817000004: client-8 has a result of *catalog.KVKeysQuery&{Prefix:edit/a/ Separator: First:false viewer:{rights:<nil>}} that no server had for that token: {"Value":["edit/a/","edit/a/b/c"],"Index":419,"Filtered":false,"IndexFromACLs":false,"Next":"","Ep
    replay: go test ./sim -preset=lists -seed=1210598817000004
    6 seeds, 0.6/s; 3m49s simulated (23x), 27k events/s; 63 faults, 21 elections, 211 writes, 169 reads; 2 failed
    8 seeds, 0.7/s; 5m12s simulated (29x), 30k events/s; 88 faults, 29 elections, 232 writes, 190 reads; 2 failed
    judged 342216 steps of Raft and 25010 of SWIM against the specification
    shrinking the run, for at most 1m0s
    run 1: 22 faults, all operations, 3 servers, 2 agents, 1 clients
    run 2: 14 faults, all operations, 3 servers, 2 agents, 1 clients
    run 6: 10 faults, all operations, 3 servers, 2 agents, 1 clients
    run 8: 6 faults, all operations, 3 servers, 2 agents, 1 clients
    run 10: 3 faults, all operations, 3 servers, 2 agents, 1 clients
    run 11: 1 faults, all operations, 3 servers, 2 agents, 1 clients
    run 13: 1 faults, all operations, 3 servers, 2 agents, 1 clients
    panic: runtime error: integer divide by zero

    goroutine 1 [running]:
