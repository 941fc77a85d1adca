# A monitor looks for the doctor's finding about refused writes, by its name.
dev -hcl 'acl { enabled = true, default_policy = "deny", tokens { initial_management = "root", agent = "root" } }'
await concord kv put -token=root a 1
found() {
  curl -s -X PUT 'http://127.0.0.1:8500/v1/kv/k[1-30]' >/dev/null
  { concord doctor -token=root -json || [ $? = 2 ]; } | grep '"Name": "writes-refused"'
}
await found
