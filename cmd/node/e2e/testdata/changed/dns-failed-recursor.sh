# The agent is its own recursor, so each lookup of an outside name times out. The response was a success without an address.
dev -recursor=127.0.0.1:8600 -hcl='dns_config { recursor_timeout = "200ms" }'
curl -fsS -X PUT -d '{"Node": "db", "Address": "db.example.test"}' http://127.0.0.1:8500/v1/catalog/register

# This asks for the A record of db.node.consul. The fourth byte of the response has its code: 0 is NOERROR, and 2 SERVFAIL.
exec 3<>/dev/udp/127.0.0.1/8600
printf '\x00\x01\x01\x00\x00\x01\x00\x00\x00\x00\x00\x00\x02db\x04node\x06consul\x00\x00\x01\x00\x01' >&3
byte=$(timeout 60 head -c 4 <&3 | od -An -j3 -tu1)
[ $((byte & 13)) = 0 ]
wrong [ $((byte & 15)) = 0 ]
