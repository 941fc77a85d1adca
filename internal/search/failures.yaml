# The open failures of the search, which appends them here. An entry leaves only with a fix and a test: see
# docs/testing.md.

- id: f9ea31ffa
  job: seeds/liveness
  commit: 3db3a211092c
  command: go run ./cmd/sim -preset=liveness -from=642691724000000 -seeds=8
  output: |
    progress violated at 2m15.656591063s of seed 642691724000003: no write has succeeded at client-3 for 25s, though it has a path to the leader server-0; last: timeout
    replay: go test ./sim -preset=liveness -seed=642691724000003
    3 seeds, 0.1/s; 6m18s simulated (15x), 4k events/s; 15 faults, 6 elections, 69 writes, 41 reads; 1 failed
    3 seeds, 0.1/s; 6m18s simulated (13x), 4k events/s; 15 faults, 6 elections, 69 writes, 41 reads; 1 failed
    3 seeds, 0.1/s; 6m18s simulated (13x), 3k events/s; 15 faults, 6 elections, 69 writes, 41 reads; 1 failed
    3 seeds, 0.1/s; 6m18s simulated (12x), 3k events/s; 15 faults, 6 elections, 69 writes, 41 reads; 1 failed
    3 seeds, 0.1/s; 6m18s simulated (11x), 3k events/s; 15 faults, 6 elections, 69 writes, 41 reads; 1 failed
    4 seeds, 0.1/s; 9m2s simulated (15x), 6k events/s; 26 faults, 10 elections, 123 writes, 86 reads; 1 failed
    4 seeds, 0.1/s; 9m2s simulated (14x), 6k events/s; 26 faults, 10 elections, 123 writes, 86 reads; 1 failed
    4 seeds, 0.1/s; 9m2s simulated (14x), 5k events/s; 26 faults, 10 elections, 123 writes, 86 reads; 1 failed
    5 seeds, 0.1/s; 11m27s simulated (16x), 7k events/s; 29 faults, 13 elections, 156 writes, 119 reads; 1 failed
    5 seeds, 0.1/s; 11m27s simulated (16x), 7k events/s; 29 faults, 13 elections, 156 writes, 119 reads; 1 failed
    6 seeds, 0.1/s; 13m9s simulated (17x), 7k events/s; 32 faults, 15 elections, 203 writes, 162 reads; 1 failed
    6 seeds, 0.1/s; 13m9s simulated (16x), 7k events/s; 32 faults, 15 elections, 203 writes, 162 reads; 1 failed
    6 seeds, 0.1/s; 13m9s simulated (16x), 7k events/s; 32 faults, 15 elections, 203 writes, 162 reads; 1 failed
    6 seeds, 0.1/s; 13m9s simulated (15x), 6k events/s; 32 faults, 15 elections, 203 writes, 162 reads; 1 failed
    6 seeds, 0.1/s; 13m9s simulated (15x), 6k events/s; 32 faults, 15 elections, 203 writes, 162 reads; 1 failed
    7 seeds, 0.1/s; 16m3s simulated (17x), 7k events/s; 37 faults, 18 elections, 244 writes, 205 reads; 1 failed
    7 seeds, 0.1/s; 16m3s simulated (17x), 7k events/s; 37 faults, 18 elections, 244 writes, 205 reads; 1 failed
    8 seeds, 0.1/s; 18m38s simulated (19x), 8k events/s; 39 faults, 20 elections, 290 writes, 233 reads; 1 failed
