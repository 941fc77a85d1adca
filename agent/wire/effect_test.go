package wire

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAProcedureIsSentOnceUnlessDeclaredOtherwise(t *testing.T) {
	t.Parallel()
	for _, p := range []Procedure{&UnknownProcedure{}, &RemovePeer{}, &TransferLeader{}, &FinishUpgrade{}, &FireEvent{},
		&Keyring{}, &ChangeAllKeys{Sealed: []byte{1}}, &ConfigureAuthority{}, &MakePeeringToken{}, &EstablishPeering{}} {
		req := Request{Procedure: p}
		require.True(t, req.Writes() && req.Once() && !req.Logged(), "%T", p)
	}
	for _, p := range []Procedure{&RenewSession{}, &SignLeaf{}, &ChangeAllKeys{}} {
		require.False(t, (&Request{Procedure: p}).Once(), "%T has to fail over", p)
	}
}
