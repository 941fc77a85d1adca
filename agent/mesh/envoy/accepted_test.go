package envoy

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"math/big"
	"sync"
	"time"
)

// selfSigned returns a certificate and its key as JSON strings with PEM.
var selfSigned = sync.OnceValues(func() (certificate, key []byte) {
	own, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		panic(err)
	}
	c := &x509.Certificate{SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(time.Hour), IsCA: true,
		BasicConstraintsValid: true, DNSNames: []string{"shop.example.org"}}
	der, err := x509.CreateCertificate(rand.Reader, c, c, &own.PublicKey, own)
	if err != nil {
		panic(err)
	}
	secret, err := x509.MarshalECPrivateKey(own)
	if err != nil {
		panic(err)
	}
	certificate, _ = json.Marshal(string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})))
	key, _ = json.Marshal(string(pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: secret})))
	return certificate, key
})

const localAgent = `{"name":"local_agent","type":"STATIC","connect_timeout":"1s","load_assignment":{"cluster_name":` +
	`"local_agent","endpoints":[{"lb_endpoints":[{"endpoint":{"address":{"socket_address":{"address":"127.0.0.1",` +
	`"port_value":1}}}}]}]},"typed_extension_protocol_options":{` +
	`"envoy.extensions.upstreams.http.v3.HttpProtocolOptions":{` +
	`"@type":"type.googleapis.com/envoy.extensions.upstreams.http.v3.HttpProtocolOptions","explicit_http_config":{` +
	`"http2_protocol_options":{}}}}}`
