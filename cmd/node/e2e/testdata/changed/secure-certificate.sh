# A secure server starts at another address. Its certificate does not name that one.
concord keygen >secret
start() { "$PROGRAM" agent -secure -join-secret-file=secret -server -bootstrap-expect=1 -node=s -data-dir=data -bind="$1" >"$1.log" & }
start 127.0.0.2
await test -f data/secure/operator-token
kill $!
wait $! || true
start 127.0.0.9
await grep 'agent running' 127.0.0.9.log
openssl x509 -in data/secure/server.pem -noout -text >names
wrong eval '! grep "IP Address:127.0.0.9" names'
