# A build host checks the files of another host, which has an interface that this one lacks.
cat >agent.hcl <<'END'
data_dir = "data"
bind_addr = "{{ GetInterfaceIP \"eth9\" }}"
acl { tokens { default = "shared" } }
END
echo '{"acl": {"tokens": {"default": null}}}' >host.json
said=$(concord validate -quiet agent.hcl host.json)
[ -z "$said" ]
