package judges

import (
	"encoding/json"
	"sync"
	"testing"

	"github.com/go-jose/go-jose/v4"
	"github.com/stretchr/testify/require"
)

// signer signs tokens, each once.
type signer struct {
	t    testing.TB
	mu   sync.Mutex
	made map[string]string
}

func (s *signer) sign(k *token) string {
	claims, err := json.Marshal(k.Claims)
	require.NoError(s.t, err)
	s.mu.Lock()
	defer s.mu.Unlock()
	id := k.Key + "\x00" + string(claims)
	if text := s.made[id]; text != "" {
		return text
	}
	key := jose.JSONWebKey{Key: secret(k.Key), KeyID: k.Key}
	by, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.HS256, Key: key}, nil)
	require.NoError(s.t, err)
	object, err := by.Sign(claims)
	require.NoError(s.t, err)
	text, err := object.CompactSerialize()
	require.NoError(s.t, err)
	if s.made == nil {
		s.made = map[string]string{}
	}
	s.made[id] = text
	return text
}
