# The open failures of the search, which appends them here. An entry leaves only with a fix and a test: see
# docs/testing.md.

- id: fb0e28cb0
  job: full/sim/lab
  commit: c3e16abef7a2
  command: env RAPID_SEED=791501727000000 RAPID_NOFAILFILE=true go test -C sim/lab -timeout=0 -tags=search
  output: |
    --- FAIL: TestEventsOfAMachinePassTheJudge (15.12s)
    events_spec_test.go:20:
    Error Trace: concord/sim/lab/events_spec_test.go:20
    Error: Expected nil, but got: &judge.Wrong{Violation:spec.Violation{Node:"b", Step:194, Action:"restart", Rule:"keeps-log", Section:"paper figure 2", Text:"A server restarts with all entries that were on its disk, with an admission that covers them, or with the snapshot that it was installing.", Kin
    Test: TestEventsOfAMachinePassTheJudge
    Messages: seed 155
    FAIL
    exit status 1
    FAIL concord/sim/lab 154.761s
    exit status 1
