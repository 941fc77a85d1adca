package sample

import (
	"testing"

	"concord/internal/test/need"
)

func TestWhole(t *testing.T) {
	need.Programs(t, "go", "no-such-program")
	t.Fatal("the test went on")
}

func TestPart(t *testing.T) {
	if need.Optional(t, "no-such-tool") != "" || need.Optional(t, "go") == "" {
		t.Fatal("wrong paths")
	}
}
