package ca

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
)

// KeyKind is a kind of keys. The zero value is a good one.
type KeyKind struct {
	Type string // EC, or RSA
	Bits int    // 0: 256, or 2048
}

// The types of keys.
const (
	EC  = "ec"
	RSA = "rsa"
)

var curves = map[int]elliptic.Curve{224: elliptic.P224(), 256: elliptic.P256(), 384: elliptic.P384(),
	521: elliptic.P521()}

// WithDefaults returns the kind with what it leaves out.
func (k KeyKind) WithDefaults() KeyKind {
	if k.Type == "" {
		k.Type = EC
	}
	if k.Bits == 0 {
		k.Bits = map[string]int{EC: 256, RSA: 2048}[k.Type]
	}
	return k
}

// Check tells why there are no such keys, in Consul's words.
func (k KeyKind) Check() error {
	switch k = k.WithDefaults(); {
	case k.Type != EC && k.Type != RSA:
		return errors.New("private key type must be either 'ec' or 'rsa'")
	case k.Type == EC && curves[k.Bits] == nil:
		return errors.New("EC key length must be one of (224, 256, 384, 521) bits")
	case k.Type == RSA && k.Bits != 2048 && k.Bits != 4096:
		return errors.New("RSA key length must be 2048 or 4096 bits")
	}
	return nil
}

func (k KeyKind) make() (crypto.Signer, error) {
	if err := k.Check(); err != nil {
		return nil, err
	}
	if k = k.WithDefaults(); k.Type == RSA {
		return rsa.GenerateKey(rand.Reader, k.Bits)
	}
	return ecdsa.GenerateKey(curves[k.Bits], rand.Reader)
}

// kindOf is the kind of a key; empty if it is none that this package makes.
func kindOf(key crypto.PublicKey) KeyKind {
	switch key := key.(type) {
	case *ecdsa.PublicKey:
		return KeyKind{EC, key.Params().BitSize}
	case *rsa.PublicKey:
		return KeyKind{RSA, key.N.BitLen()}
	}
	return KeyKind{}
}

// key is the one that was given, or a new one.
func (r *Root) key() (crypto.Signer, error) {
	if len(r.Given) > 0 {
		return parseKey(r.Given)
	}
	return r.Key.make()
}

func encodeKey(key crypto.Signer) ([]byte, error) {
	switch key := key.(type) {
	case *ecdsa.PrivateKey:
		der, err := x509.MarshalECPrivateKey(key)
		return pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: der}), err
	case *rsa.PrivateKey:
		return pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(key)}), nil
	}
	der, err := x509.MarshalPKCS8PrivateKey(key)
	return pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}), err
}

// parseKey reads a key in any of the usual forms.
func parseKey(text []byte) (crypto.Signer, error) {
	block, rest := pem.Decode(text)
	if block != nil && block.Type == "EC PARAMETERS" { // openssl writes them before the key, which has them, too
		block, _ = pem.Decode(rest)
	}
	if block == nil {
		return nil, fmt.Errorf("key: %w", ErrNoPEM)
	}
	if key, err := x509.ParseECPrivateKey(block.Bytes); err == nil {
		return key, nil
	}
	if key, err := x509.ParsePKCS1PrivateKey(block.Bytes); err == nil {
		return key, nil
	}
	key, err := x509.ParsePKCS8PrivateKey(block.Bytes)
	if err != nil {
		return nil, fmt.Errorf("key: %w", err)
	}
	if signer, ok := key.(crypto.Signer); ok {
		return signer, nil
	}
	return nil, errNotSigner
}
