# A critical check has a field that Concord does not store, as in a snapshot of Consul. Renaming another field makes one.
dev
api=http://127.0.0.1:8500/v1
await curl -fsS -X PUT $api/catalog/register -d '{"Node": "outside", "Address": "192.0.2.1", "Service": {"Service": "db"},
  "Check": {"CheckID": "up", "ServiceID": "db", "Status": "critical", "Definition": {"TLSServerName": "db"}}}'
concord snapshot save own.snap
tar -xzf own.snap
LC_ALL=C sed -i s/TLSServerName/OutputMaxSize/g state.bin
sha256sum meta.json state.bin >SHA256SUMS
tar -czf other.snap meta.json state.bin SHA256SUMS
right exits 2 concord snapshot restore -strict other.snap
concord snapshot restore other.snap >report 2>&1
curl -fsS -o passing "$api/health/service/db?passing"
curl -fsS -o all $api/catalog/service/db
wrong grep outside passing
right grep outside all
right grep OutputMaxSize report
