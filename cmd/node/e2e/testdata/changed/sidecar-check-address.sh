# A sidecar has no address, and reaches its service at another one than 127.0.0.1.
dev -hcl='service { name = "web", port = 80, connect { sidecar_service { proxy { local_service_address = "127.0.0.7" } } } }'
await eval 'curl -fsS http://127.0.0.1:8500/v1/agent/checks >checks && grep :21000 checks'
wrong grep 127.0.0.1:21000 checks
