image:
  repository: concord
  tag: latest
  pullPolicy: IfNotPresent

datacenter: dc1

# Name of a Secret whose .hcl and .json files all agents read, such as {encrypt = "..."}. It must exist already.
# Set it at the installation: a running cluster needs three upgrades for a gossip key (see docs/install.md).
secret: ""

server:
  # Odd: three servers stand the loss of one, five that of two.
  replicas: 3
  # To remove servers, first set this to the new number: the surplus ones restart, and leave the cluster when they stop.
  # Then lower replicas by one in each upgrade, and set this to 0 in the last one.
  shrinkTo: 0
  # Only to rebuild from a backup: an image with sh and tar, such as busybox. Each server with an empty volume then waits
  # until you have copied initial.snap there. See docs/guides/outage-kubernetes.md.
  snapshotImage: ""
  storage: 10Gi
  # Empty: that of the Kubernetes cluster.
  storageClass: ""
  resources:
    requests: {cpu: 500m, memory: 512Mi}
    limits: {memory: 2Gi}
  # More settings in HCL.
  config: |
    ui_config { enabled = true }
  nodeSelector: {}
  tolerations: []

client:
  # An agent on each node, at port 8500 of the node's address.
  enabled: true
  resources:
    requests: {cpu: 50m, memory: 64Mi}
    limits: {memory: 512Mi}
  config: ""
  nodeSelector: {}
  tolerations: []
