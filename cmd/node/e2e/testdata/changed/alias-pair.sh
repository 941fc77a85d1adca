# This node and the node far each have the check "peer", for an alias of the other's service. That of far has failed.
dev
api() { curl -fsS "http://127.0.0.1:8500/v1/$1" "${@:2}"; }
api catalog/register -X PUT -d '{"Node": "far", "Address": "127.0.0.9", "Service": {"Service": "db"},
  "Check": {"CheckID": "peer", "Name": "peer", "ServiceID": "db", "Status": "critical"}}'
api agent/service/register -X PUT -d '{"Name": "web", "Check": {"CheckID": "peer", "AliasNode": "far", "AliasService": "db"}}'
await eval 'api agent/checks >checks && grep -E "Aliased check|No checks found|All checks passing" checks'
wrong grep '"Status": *"passing"' checks

# The remedy: without far's alias, web returns.
api catalog/deregister -X PUT -d '{"Node": "far", "CheckID": "peer"}'
await eval 'api agent/checks | grep "\"Status\": *\"passing\""'
