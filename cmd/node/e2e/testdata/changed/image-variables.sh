# Containers have CONSUL_CONFIG_DIR and CONSUL_DATA_DIR, as with Consul's image. The folder "image" stands for /consul.
export CONCORD_IMAGE=$PWD/image CONSUL_CONFIG_DIR=$PWD/settings CONSUL_DATA_DIR=$PWD/volume
mkdir -p image/config image/data settings volume
echo "data_dir = \"$PWD/image/data\"" >image/default.hcl
echo 'node_meta { usual = "read" }' >image/config/a.hcl
echo 'node_meta { named = "read" }' >settings/a.hcl

# start runs a container whose volume is mounted with an option.
start() {
  unshare --mount sh -c 'mount --bind -o "$0" volume volume && exec "$@"' "$1" \
    concord agent -server -bootstrap -node=n -bind=127.0.0.1 \
    -config-format=hcl -config-file=<(echo 'node_meta { piped = "read" }') >agent.log 2>&1 &
  await concord kv put started
}
stop() { kill $!; wait $!; }

start rw
meta=$(curl -fsS http://127.0.0.1:8500/v1/agent/self)
wrong exits 1 grep -q '"named"' <<<"$meta"
wrong [ ! -e volume/node-id ]
right grep -q '"usual"' <<<"$meta"
right grep -q '"piped"' <<<"$meta"
exits 1 grep 'outside the volumes' agent.log
stop
rm -rf image/data/* volume/*

# The volume is not writable, so the data goes to the image's own directory.
start ro
concord kv put colour red
right [ -e image/data/node-id ]
stop

# That data stays in use beside a writable volume.
start rw
right concord kv get colour
stop

# The operator moves it, if the agent asks for that.
if grep 'move the files of' agent.log; then mv image/data/* volume; fi
start rw
concord kv get colour
exits 1 grep 'move the files of' agent.log
