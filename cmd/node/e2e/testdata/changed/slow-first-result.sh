# After its agent's start, a healthy check that starts as passing is still within its timeout.
dev -enable-local-script-checks \
  -hcl 'check { name = "slow", args = ["sleep", "200"], interval = "5m", timeout = "4m", status = "passing" }' \
  -hcl 'check { name = "clock", args = ["sleep", "10"], interval = "5m" }'
v1=http://127.0.0.1:8500/v1
await eval 'curl -fsS $v1/health/state/passing | grep clock'
curl -fsS $v1/health/state/critical >critical
wrong grep slow critical
