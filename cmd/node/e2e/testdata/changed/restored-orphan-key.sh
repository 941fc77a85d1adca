# Two sessions of a snapshot cannot be restored. Each holds a key, and only one of them would delete its key.
dev
for behavior in delete release; do
  await curl -fsS -o session -X PUT -d "{\"Name\": \"marker\", \"Behavior\": \"$behavior\"}" http://127.0.0.1:8500/v1/session/create
  concord kv put -acquire -session="$(grep -oE '[0-9a-f-]{36}' session)" app/$behavior value
done
concord snapshot save own.snap
tar -xzf own.snap
LC_ALL=C sed -i 's/Name\(.marker\)/Nome\1/g' state.bin
sha256sum meta.json state.bin >SHA256SUMS
tar -czf other.snap meta.json state.bin SHA256SUMS
concord snapshot restore other.snap
concord kv get -keys app/ >keys
wrong grep app/delete keys
right grep app/release keys
