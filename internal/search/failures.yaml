# The open failures of the search, which appends them here. An entry leaves only with a fix and a test: see
# docs/testing.md.

- id: f63360087
  job: full/sim/lab
  commit: c7371cec3e43
  command: env RAPID_SEED=3216179963000000 RAPID_NOFAILFILE=true go test -C sim/lab -timeout=0 -tags=search
  output: |
    --- FAIL: TestEventsOfAMachinePassTheJudge (6.59s)
    events_spec_test.go:20:
    Error Trace: sim/lab/events_spec_test.go:20
    Error: Expected nil, but got: &judge.Wrong{Violation:spec.Violation{Node:"a", Step:5, Action:"learnCommit", Rule:"commit-from-leader", Section:"paper figure 2", Text:"A follower commits only what a leader has called committed, and only as far as their logs are known to match.", Detail:"By the specif
    Test: TestEventsOfAMachinePassTheJudge
    Messages: seed 96
    FAIL
    exit status 1
    FAIL concord/sim/lab 128.599s
    exit status 1
