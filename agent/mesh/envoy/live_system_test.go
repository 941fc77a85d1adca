//go:build system

package envoy

import (
	"testing"

	"concord/internal/test/need"
)

func newLive(t *testing.T) *live {
	need.Program(t, "envoy")
	return newMesh(t)
}
