package gossip

import (
	"os"
	"runtime/debug"
	"testing"
)

// TestMain makes the collector run less often, as the main function of cmd/sim does.
func TestMain(m *testing.M) {
	debug.SetGCPercent(800)
	os.Exit(m.Run())
}
