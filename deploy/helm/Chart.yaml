apiVersion: v2
name: concord
description: Servers of Concord with their disks, and a client agent on each node
type: application
version: 0.1.0
appVersion: 1.22.0+concord.8
kubeVersion: ">=1.25.0-0"
