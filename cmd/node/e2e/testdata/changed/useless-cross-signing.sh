# A root with a path length of 0 is rotated without -force-without-cross-signing, although nobody accepts what it cross-signs.
dev
await concord connect ca get-config
quoted() { awk '{ printf "%s\\n", $0 }' "$@"; }
openssl req -x509 -newkey rsa:2048 -nodes -days 3650 -subj /CN=last -out last.pem -keyout last.key \
  -addext basicConstraints=critical,CA:true,pathlen:0
cat >ca.json <<END
{"Provider": "consul", "Config": {"RootCert": "$(quoted last.pem)", "PrivateKey": "$(quoted last.key)"}}
END
concord connect ca set-config -config-file=ca.json
echo '{"Provider": "consul", "Config": {}}' >next.json
wrong concord connect ca set-config -config-file=next.json
