# The open failures of the search, which appends them here. An entry leaves only with a fix and a test: see
# docs/testing.md.

- id: f148ed234
  job: full/sim/lab
  commit: b9d3dbb95b47
  command: env RAPID_SEED=4222474554000000 RAPID_NOFAILFILE=true go test -C sim/lab -timeout=0 -tags=search
  output: |
    --- FAIL: TestEventsOfAMachinePassTheJudge (1.92s)
    events_spec_test.go:20:
    Error Trace: concord/sim/lab/events_spec_test.go:20
    Error: Expected nil, but got: &judge.Wrong{Violation:spec.Violation{Node:"a", Step:120, Action:"requestVote", Rule:"transfer-was-ordered", Section:"thesis 3.10", Text:"A request for a vote claims a transfer only if a leader has ordered it, and with no later time than the order's.", Kind:"safety", De
    Test: TestEventsOfAMachinePassTheJudge
    Messages: seed 20
    FAIL
    exit status 1
    FAIL concord/sim/lab 169.619s
    exit status 1
