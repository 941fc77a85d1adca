# An operator stores Kubernetes auth methods. No login works with a Host that is neither a host nor a URL.
export CONSUL_HTTP_TOKEN=root
dev -hcl='acl { enabled = true, tokens { initial_management = "root" } }'
await concord acl token read -self
concord tls ca create

# create sets $code to the exit code. The JWT has the header {"alg":"RS256"}, and no claims.
create() {
  code=0
  concord acl auth-method create -type=kubernetes -name="$1" -kubernetes-host="$2" \
    -kubernetes-ca-cert=@consul-agent-ca.pem -kubernetes-service-account-jwt=eyJhbGciOiJSUzI1NiJ9.e30.c2ln || code=$?
}
create url https://127.0.0.1:6443/prefix
right [ $code = 0 ]
create path 127.0.0.1:6443/prefix
wrong [ $code = 0 ]
