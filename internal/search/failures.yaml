# The open failures of the search, which appends them here. An entry leaves only with a fix and a test: see
# docs/testing.md.

- id: f53d48f70
  job: full/internal/released
  commit: 9c07ff5152a9
  command: env RAPID_SEED=2824191622000000 RAPID_NOFAILFILE=true go test -C internal/released -timeout=0 -tags=system,search -parallel=6
  output: |
    --- FAIL: TestPackages (1.11s)
    --- FAIL: TestPackages/sim/lab (48.73s)
    packages_test.go:101: the release's TestMistakesOfProtocols fails with today's code:
    protocol_test.go:72:
    Error Trace: concord/sim/lab/protocol_test.go:72
    Error: Error "progress: 1m0.2s after the end of all faults, no node responds to a request of the kind \"read\"" does not contain "do messages or timers multiply?"
    Test: TestMistakesOfProtocols
    packages_test.go:109: 44 tests ran, and 0 no longer compile: []
    packages_test.go:43: 830 tests of the release ran
    FAIL
    exit status 1
    FAIL concord/internal/released 65.683s
    exit status 1
