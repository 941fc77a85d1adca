# The configuration gives the node a tagged address.
dev -node=n -hcl='tagged_addresses { storage = "192.0.2.1" }'
await eval 'curl -fsS http://127.0.0.1:8500/v1/catalog/node/n >node && grep lan_ipv4 node'
wrong exits 1 grep storage node
