# The mesh's root is an intermediate, and comes with the company's root. Clients are told to trust both.
dev
await concord connect ca get-config
root() { openssl req -x509 -newkey rsa:2048 -nodes -days 3650 -subj "/CN=$1" -out "$1.pem" -keyout "$1.key" "${@:2}"; }
quoted() { awk '{ printf "%s\\n", $0 }' "$@"; }
root company
root mesh -CA company.pem -CAkey company.key
cat >ca.json <<END
{"Provider": "consul", "Config": {"RootCert": "$(quoted mesh.pem company.pem)", "PrivateKey": "$(quoted mesh.key)"}}
END
concord connect ca set-config -config-file=ca.json
curl -fsS -o roots.pem 'http://127.0.0.1:8500/v1/connect/ca/roots?pem=true'
root sibling -CA company.pem -CAkey company.key
openssl verify -partial_chain -trusted roots.pem mesh.pem
# The mesh guide's remedy for clients that keep OpenSSL's default flags.
awk -v mark='openssl x509 -addtrust anyExtendedKeyUsage -trustout' '{print | mark} /-END/ {close(mark)}' roots.pem >anchors.pem
curl -fsS http://127.0.0.1:8500/v1/agent/connect/ca/leaf/web | sed -E 's/.*"CertPEM": ?"([^"]*)".*/\1/p; d' | sed 's/\\n/\n/g' >leaf.pem
for purpose in sslclient sslserver; do openssl verify -purpose $purpose -CAfile anchors.pem -untrusted leaf.pem leaf.pem; done
wrong eval 'openssl verify -CAfile anchors.pem -untrusted company.pem sibling.pem || false'
wrong eval 'openssl verify -partial_chain -trusted roots.pem sibling.pem || false'
