package sidecar

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"concord/internal/text/usertext"
)

// reread is what some files say. Others may replace them, so that new certificates count without a restart.
type reread[T any] struct {
	p     *Proxy
	paths []string
	parse func(texts [][]byte) (T, error)

	mu     sync.Mutex
	looked time.Time
	texts  [][]byte
	value  T
}

func readFiles[T any](p *Proxy, parse func([][]byte) (T, error), paths ...string) (*reread[T], error) {
	r := &reread[T]{p: p, paths: paths, parse: parse}
	return r, r.look()
}

// get returns the last value that was good. A certificate and its key are not replaced at the same moment.
func (r *reread[T]) get() T {
	r.mu.Lock()
	defer r.mu.Unlock()
	if time.Since(r.looked) >= lookEvery {
		if err := r.look(); err != nil {
			r.p.log.Warn("the gateway keeps using the certificates that it loaded before", "error", err)
		}
	}
	return r.value
}

func (r *reread[T]) look() (err error) {
	r.looked = time.Now()
	texts := make([][]byte, len(r.paths))
	for i, path := range r.paths {
		if texts[i], err = usertext.ReadPEM(path); err != nil {
			return err
		}
	}
	if slices.EqualFunc(texts, r.texts, bytes.Equal) {
		return nil
	}
	value, err := r.parse(texts)
	if err != nil {
		return fmt.Errorf("%s: %w", r.paths[0], err)
	}
	r.texts, r.value = texts, value
	return nil
}

// keyPair reads a certificate and its key.
func keyPair(texts [][]byte) (*tls.Certificate, error) {
	pair, err := tls.X509KeyPair(texts[0], texts[1])
	return &pair, err
}

// authorities reads a file with their certificates.
func authorities(texts [][]byte) (*x509.CertPool, error) {
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(texts[0]) {
		return nil, errors.New("the file has no certificate in PEM")
	}
	return pool, nil
}
