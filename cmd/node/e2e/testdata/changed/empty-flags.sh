# An operator empties a policy. An empty description of a role still erases nothing.
export CONSUL_HTTP_TOKEN=11111111-2222-3333-4444-555555555555
dev -hcl "acl { enabled = true, tokens { initial_management = \"$CONSUL_HTTP_TOKEN\" } }"
await concord acl token read -self
concord acl policy create -name=p -rules='operator = "write"'
concord acl role create -name=r -policy-name=p -description=kept
concord acl role update -name=r -description= | grep kept
concord acl policy update -name=p -rules= >policy
wrong grep operator policy

# A wrapper passes an unset variable, and means to keep the selector. It has to leave the flag out instead.
key=$(openssl ecparam -genkey -name prime256v1 | openssl pkey -pubout | awk '{ printf "%s\\n", $0 }')
concord acl auth-method create -name=ci -type=jwt \
  -config="{\"JWTValidationPubKeys\": [\"$key\"], \"JWTSupportedAlgs\": [\"ES256\"], \"ClaimMappings\": {\"sub\": \"sub\"}}"
id=$(concord acl binding-rule create -method=ci -bind-type=role -bind-name=r -selector='value.sub == ops' | awk '/^ID/ { print $2 }')
concord acl binding-rule update -id="$id" -description=one | grep 'value.sub == ops'
concord acl binding-rule update -id="$id" -description=two -selector= >rule
right grep 'value.sub == ops' rule
concord acl binding-rule update -id="$id" -selector='value.sub == ops' | grep 'value.sub == ops'
