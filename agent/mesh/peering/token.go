package peering

import (
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"concord/catalog"
)

// token is what one cluster gives to another, as Consul has it: JSON, in base64.
type token struct {
	CA                    []string // certificates that the servers' certificates lead to
	ManualServerAddresses []string `json:",omitempty"` // take the place of ServerAddresses
	ServerAddresses       []string
	ServerName            string // in the certificates of the servers
	PeerID                string // of the peering at that cluster
	EstablishmentSecret   string // works once
	Remote                catalog.PeerPlace
}

// addresses are those that the other cluster dials.
func (t *token) addresses() []string {
	if len(t.ManualServerAddresses) > 0 {
		return t.ManualServerAddresses
	}
	return t.ServerAddresses
}

// maxToken bounds a token in bytes.
const maxToken = 128 << 10

func (t *token) encode() string {
	text, err := json.Marshal(t)
	if err != nil {
		panic(err) // it only has texts
	}
	return base64.StdEncoding.EncodeToString(text)
}

// CheckToken tells what is wrong with a token, as far as its text shows that.
func CheckToken(text string) error {
	_, err := parse(text)
	return err
}

func parse(text string) (*token, error) {
	if len(text) > maxToken {
		return nil, errors.New("the peering token is too long: copy exactly what the other cluster printed")
	}
	plain, err := base64.StdEncoding.DecodeString(text)
	if err != nil {
		return nil, fmt.Errorf("failed to decode token: %w", err)
	}
	t := &token{}
	if err := json.Unmarshal(plain, t); err != nil {
		return nil, fmt.Errorf("failed to decode token: %w", err)
	}
	if strings.Contains(t.EstablishmentSecret, "-") { // Consul's is a UUID
		return nil, errConsulToken
	}
	for _, part := range []struct {
		missing bool
		name    string
	}{{len(t.addresses()) == 0, "server addresses"}, {t.ServerName == "", "server name"}, {t.PeerID == "", "peer ID"},
		{len(t.CA) == 0, "certificates"}, {t.EstablishmentSecret == "", "secret"}} {
		if part.missing {
			return nil, fmt.Errorf("the peering token has no %s: generate a new one in the other cluster", part.name)
		}
	}
	return t, nil
}

// newSecret draws 256 bits.
func newSecret() string {
	p := make([]byte, 32)
	rand.Read(p) // it never fails
	return hex.EncodeToString(p)
}

// fingerprint stands for a secret in the state of the cluster that only has to recognise it.
func fingerprint(secret string) string {
	sum := sha256.Sum256([]byte(secret))
	return hex.EncodeToString(sum[:])
}

// matches tells whether a secret has a fingerprint. Nothing has an empty one.
func matches(secret, print string) bool {
	return secret != "" && subtle.ConstantTimeCompare([]byte(fingerprint(secret)), []byte(print)) == 1
}
