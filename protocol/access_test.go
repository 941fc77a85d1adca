package protocol_test

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"concord/protocol"
)

func TestAccessAndItsText(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]protocol.Access{"read": {}, "read k1": {Key: "k1"}, "write 7": {Value: "7", Writes: true},
		"write k1 7": {Key: "k1", Value: "7", Writes: true}} {
		got, ok := protocol.ParseAccess(text)
		assert.True(t, ok, text)
		assert.Equal(t, want, got)
		assert.Equal(t, text, want.String())
	}
	for _, request := range []any{"", "write", "reads", "read k1 7", "write k1 7 8", "write  7", 7, nil} {
		_, ok := protocol.ParseAccess(request)
		assert.False(t, ok, request)
	}
}
