# The open failures of the search, which appends them here. An entry leaves only with a fix and a test: see
# docs/testing.md.

- id: fb5fdfb1a
  job: fuzz/swim.FuzzNode
  commit: eca43a9ad0e7
  command: mkdir -p swim/testdata/fuzz/FuzzNode && printf '%s\n' 'go test fuzz v1' '[]byte("\xcd\x1d{9\xa8 \xe2\xf4e\xb9\xa1j\x9exnOE\t\x80\x9b\x9b\x9b\x9b\xec\x81Lr\xa8\xb8\x8b\xf8\x9bt\xc5Qj\x899\x1b\xea\xa2~t\f\x9f\xcbS\xe12E\x1f\xbe\x9a\x82,<\xab\x16\xc9:\x13\x84\xc5Ê\xc9A\x90X\xe5>\xa6\xb0\x8c6\x8cH\xb8\xf3\t=\xb1<\xdd\xec~e\xf6\xde[\x05\xe0\x00\x00\x00\xffۻ\xe0?\xa0!\x86/\xa9\xc2\xc2\xc2:\x98Uu\x1f\x8e\x19M\xcc\x00\x16\x0f\t=\xab\x80\x1d\x97\x97?\xbb\x15\x15\x15\x15\x15\x14\xf3\x15}\x86\x7f\x7f+\x10\x17\xcf\xc3dO\x91\x83\xa0\xe9\x124\xac\x85DZ")' >swim/testdata/fuzz/FuzzNode/091bc9eec89e56af && go test ./swim -run=FuzzNode/091bc9eec89e56af
  output: |
    --- FAIL: FuzzNode (0.63s)
    --- FAIL: FuzzNode (0.00s)
    testing.go:1927: panic: self breaks the rule belief-as-predicted (SWIM 4.2) with believe, in its step 7. A belief is the claim that has overridden all others, with its address, and its tags if the member is alive. This is a rule of safety. By the specification it takes n00009 for suspect/0, with the
    goroutine 1483 [running]:
    runtime/debug.Stack()
    runtime/debug/stack.go:26 +0x5e
    testing.tRunner.func1()
    testing/testing.go:1927 +0x1d0
    panic({0x96a7e0?, 0x3cdc90982f00?})
    runtime/panic.go:860 +0x13a
    concord/swim/swimtest.(*Judge).Observe(0x3cdc90998288, 0x3cdc90977188)
    concord/swim/swimtest/judge.go:59 +0x675
    concord/swim.(*watch).show(0x3cdc90977188)
    concord/swim/observe.go:151 +0x23d
    concord/swim.(*watch).end(...)
    concord/swim/observe.go:140
    concord/swim.(*Node).check(0x3cdc90973008)
    concord/swim/invariants.go:13 +0xa5
    concord/swim.(*Node).HandleStream(_, _, {{{{0x0, 0xffff0a000002}, {0x3cdc8623a108}}, 0x206d}, 0x0, {0x6, 0x5f75c6d0, {0x9f05b1, ...}, ...}, ...})
    concord/swim/node.go:190 +0x632
