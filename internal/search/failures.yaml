# The open failures of the search, which appends them here. An entry leaves only with a fix and a test: see
# docs/testing.md.

- id: fd3e96484
  job: full/catalog
  commit: 83ad39693f83 with uncommitted changes
  command: env RAPID_SEED=2243631893000000 RAPID_NOFAILFILE=true go test -C catalog -timeout=0 -tags=search
  output: |
    --- FAIL: TestACLsAgreeWithOracle (33.95s)
    property_test.go:426: [rapid] failed after 30 tests: (*T).FailNow() called
    To reproduce, specify -run="TestACLsAgreeWithOracle" -rapid.seed=2243631893000465
    Failed test output:
    property_test.go:137: [rapid] draw steps: 4
    property_test.go:138: [rapid] draw gap: 1
    property_test.go:77: [rapid] draw choice: 0
    property_test.go:77: [rapid] draw choice: 0
    property_test.go:77: [rapid] draw choice: 0
    property_test.go:77: [rapid] draw choice: 0
    property_test.go:77: [rapid] draw choice: 0
    property_test.go:77: [rapid] draw choice: 0
    property_test.go:77: [rapid] draw choice: 0
    property_test.go:77: [rapid] draw choice: 0
    property_test.go:77: [rapid] draw choice: 0
    property_test.go:77: [rapid] draw choice: 0
    property_test.go:77: [rapid] draw choice: 0
    property_test.go:77: [rapid] draw choice: 0
    property_test.go:77: [rapid] draw choice: 0
    property_test.go:138: [rapid] draw gap: 1
