package lab

import (
	"os"
	"runtime/debug"
	"testing"
)

// TestMain makes the collector run less often: a run needs little memory and makes much garbage.
func TestMain(m *testing.M) {
	debug.SetGCPercent(400)
	os.Exit(m.Run())
}
