# The open failures of the search, which appends them here. An entry leaves only with a fix and a test: see
# docs/testing.md.

- id: ff87a817f
  job: full/cmd/sim
  commit: b3e21f9d8e0d
  command: env RAPID_SEED=3496056883000000 RAPID_NOFAILFILE=true go test -C cmd/sim -timeout=0 -tags=search
  output: |
    --- FAIL: TestNoFlagIsIgnoredInSilence (12.72s)
    flags_test.go:139:
    Error Trace: concord/cmd/sim/flags_test.go:139
    Error: Not equal:
    expected: main.outcome{code:0, stdout:"3 walks from seed 1, 0 failed, 20ms; checks of progress: 4 with all servers, 0 with a minority down\n", files:""}
    actual : main.outcome{code:0, stdout:"3 walks from seed 1, 0 failed, 18ms; checks of progress: 4 with all servers, 0 with a minority down\n", files:""}

    Diff:
    --- Expected
    +++ Actual
    @@ -2,3 +2,3 @@
    code: (int) 0,
    - stdout: (string) (len=100) "3 walks from seed 1, 0 failed, 20ms; checks of progress: 4 with all servers, 0 with a minority down\n",
    + stdout: (string) (len=100) "3 walks from seed 1, 0 failed, 18ms; checks of progress: 4 with all servers, 0 with a minority down\n",
    files: (string) ""
    Test: TestNoFlagIsIgnoredInSilence
    Messages: ["walk" "-seeds=3" "-html=out"]: the last flag has an effect
    FAIL
    exit status 1
    FAIL concord/cmd/sim 17.386s
