# A client agent's certificate is from the servers' CA, and has a SPIFFE ID outside the mesh. The servers refuse it.
issue() { openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj "/CN=$1" -keyout "$1.key" -out "$1.pem" "${@:2}"; }
start() {
  issue "$1" -CA ca.pem -CAkey ca.key -addext basicConstraints=CA:FALSE -addext "subjectAltName=$3"
  "$PROGRAM" agent -node="$1" -data-dir="$1" -bind="$2" -client="$2" "${@:4}" -hcl="tls { defaults {
    ca_file = \"ca.pem\", cert_file = \"$1.pem\", key_file = \"$1.key\", verify_incoming = true, verify_outgoing = true } }" >"$1.log" &
}
issue ca
start server 127.0.0.1 DNS:server.dc1.consul -server -bootstrap
await concord kv put a x
start client 127.0.0.2 URI:spiffe://example.org/ns/infra/sa/consul -retry-join=127.0.0.1
await eval 'grep "is for a service" server.log || concord kv get -http-addr=127.0.0.2:8500 a'
wrong eval '! concord kv get -http-addr=127.0.0.2:8500 a'
