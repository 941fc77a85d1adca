# A later definition names the first port of the range for sidecars.
dev -hcl='service { name = "a", port = 80, connect { sidecar_service {} } }' -hcl='service { name = "b", port = 21000 }'
curl -fsS -o sidecar http://127.0.0.1:8500/v1/agent/service/a-sidecar-proxy
wrong grep -E '"Port": ?21000' sidecar
