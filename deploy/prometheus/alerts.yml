# Alert rules for Concord. The agents need telemetry.prometheus_retention_time above 0 and telemetry.disable_hostname =
# true, and Prometheus scrapes /v1/agent/metrics?format=prometheus with the job name "concord". README.md shows how.
groups:
- name: concord
  rules:
  - alert: ConcordAgentDown
    expr: up{job="concord"} == 0
    for: 1m
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.instance }} does not respond"
      remedy: "Start the agent, or look at its log."
  - alert: ConcordNoLeader
    expr: sum by (job) (consul_server_isLeader) < 1
    for: 15s
    labels: {severity: critical}
    annotations:
      summary: "The cluster has no leader, so writes fail"
      remedy: "Start the lost servers. 'concord doctor' says which ones, and what else may be wrong."
  - alert: ConcordServerUnhealthy
    expr: consul_autopilot_healthy == 0
    for: 1m
    labels: {severity: warning}
    annotations:
      summary: "The leader {{ $labels.instance }} reports an unhealthy server"
      remedy: "Look at 'concord operator autopilot state'."
  - alert: ConcordNoFailureTolerance
    expr: consul_autopilot_failure_tolerance < 1 and consul_raft_peers > 1
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: "Failure tolerance is 0: one more failed server loses the quorum"
      remedy: "Start the lost servers, or add new ones. An odd number is best."
  - alert: ConcordLeaderChanges
    expr: sum by (job) (increase(consul_raft_state_leader[15m])) > 3
    labels: {severity: warning}
    annotations:
      summary: "The leader changed {{ printf \"%.0f\" $value }} times within 15 minutes"
      remedy: "Look for a slow disk, a saturated CPU or a bad network at the servers."
  - alert: ConcordLeaderContactLate
    expr: rate(consul_raft_leader_lastContact_sum[5m]) / rate(consul_raft_leader_lastContact_count[5m]) > 200
    for: 2m
    labels: {severity: warning}
    annotations:
      summary: "Followers respond to the leader after {{ printf \"%.0f\" $value }} ms"
      remedy: "Look for a bad network or a saturated CPU at the servers."
  - alert: ConcordDiskSlow
    expr: rate(consul_raft_leader_dispatchLog_sum[5m]) / rate(consul_raft_leader_dispatchLog_count[5m]) > 50
    for: 2m
    labels: {severity: warning}
    annotations:
      summary: "Writes to the Raft log of {{ $labels.instance }} take {{ printf \"%.0f\" $value }} ms"
      remedy: "Give the data directory a faster disk, or one that other programs do not use."
  - alert: ConcordDiskFull
    expr: consul_disk_free_bytes < 1073741824 or consul_disk_free_bytes / consul_disk_total_bytes < 0.05
    for: 1m
    labels: {severity: critical}
    annotations:
      summary: "The disk of {{ $labels.instance }} is almost full"
      remedy: "Free space or make the file system larger. When the disks are full, writes that add data are refused."
  - alert: ConcordDataDamaged
    expr: consul_disk_damaged == 1 or increase(consul_disk_damage_found[1h]) > 0
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.instance }} has found damage in its data directory"
      remedy: "Delete nothing, and test the disk. 'concord doctor' says whether the server has repaired the damage."
  - alert: ConcordDataUnverified
    expr: consul_disk_unverified_seconds > 86400
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.instance }} has not verified all its files for {{ humanizeDuration $value }}"
      remedy: "Look for 'could not verify' in its log, and test the disk."
  - alert: ConcordGrowthRefused
    expr: consul_disk_refusing_writes == 1
    labels: {severity: critical}
    annotations:
      summary: "The cluster of {{ $labels.instance }} refuses writes that add data, because its disks are full"
      remedy: "Delete keys or other files, or enlarge the disks. Writes then resume without a restart."
  - alert: ConcordFewFiles
    expr: consul_runtime_max_files < 4096 or consul_runtime_open_files / consul_runtime_max_files > 0.8
    for: 1m
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.instance }} may soon refuse connections, because it is near its open file limit"
      remedy: "Raise the limit: LimitNOFILE=65536 in the systemd unit."
  - alert: ConcordCertificateEnds
    # Agents renew certificates with a short life by themselves, before three quarters of it are over.
    expr: |
      consul_agent_tls_cert_expiry < 14 * 86400
      and consul_agent_tls_cert_expiry < consul_agent_tls_cert_lifetime / 4
    labels: {severity: warning}
    annotations:
      summary: "The certificate of {{ $labels.instance }} expires in {{ humanizeDuration $value }}"
      remedy: "Rotate it: replace its files, and run 'concord reload'."
  - alert: ConcordRootEnds
    expr: min(consul_mesh_active_root_ca_expiry) < 90 * 86400
    labels: {severity: warning}
    annotations:
      summary: "The root certificate of the service mesh expires in {{ humanizeDuration $value }}"
      remedy: "Rotate the root: run 'concord connect ca set-config' with a new RootPKIPath, RootCert or PrivateKeyType."
  - alert: ConcordCACannotSign
    expr: max by (job) (consul_mesh_ca_cannot_sign) == 1
    for: 2m
    labels: {severity: critical}
    annotations:
      summary: "The mesh CA cannot sign, so no service gets or renews a certificate"
      remedy: "'concord doctor' names the cause. Bring Vault back, or run 'concord connect ca set-config'."
  - alert: ConcordCACannotRenew
    expr: max by (job) (consul_mesh_ca_cannot_renew) == 1
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: "The mesh CA cannot renew its intermediate certificate, and stops signing when that expires"
      remedy: "'concord doctor' names the cause. consul_mesh_active_signing_ca_expiry has the seconds that are left."
  - alert: ConcordUDPLost
    expr: increase(consul_memberlist_probe_tcpOnly[5m]) > 10
    labels: {severity: warning}
    annotations:
      summary: "Members respond to {{ $labels.instance }} over TCP, but not over UDP"
      remedy: "Open port 8301 for UDP in both directions."
  - alert: ConcordLogGrows
    expr: consul_raft_log_entries > 1000000 or consul_raft_fsm_pending > 10000
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.instance }} does not keep up with the writes"
      remedy: "Look for a slow disk, a saturated CPU, and errors about snapshots in its log."
  - alert: ConcordRequestsFail
    expr: rate(consul_client_rpc_failed[5m]) / rate(consul_client_rpc[5m]) > 0.05
    for: 2m
    labels: {severity: warning}
    annotations:
      summary: "No server responds to {{ humanizePercentage $value }} of the requests from {{ $labels.instance }}"
      remedy: "Run 'concord doctor' beside that agent."
  - alert: ConcordDataGone
    expr: max by (job) (consul_cluster_data_gone) == 1 or consul_leader_replication_primary_emptied == 1
    for: 1m
    labels: {severity: critical}
    annotations:
      summary: "The servers of a datacenter lack the data of the cluster that other agents know"
      remedy: "Run 'concord doctor', and check that the volumes of the servers are mounted."
  - alert: ConcordBackupOverdue
    expr: max by (job) (consul_snapshot_backup_overdue) == 1
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: "The scheduled backup of a datacenter is overdue"
      remedy: "Run 'concord snapshot status', and read the log of the job that saves the snapshots."
  - alert: ConcordReplicationFails
    expr: consul_leader_replication_acl_policies_status == 0 or consul_leader_replication_config_entries_status == 0
    for: 2m
    labels: {severity: critical}
    annotations:
      summary: "{{ $labels.instance }} cannot replicate from the primary datacenter, so deleted tokens or old intentions stay valid"
      remedy: "Run 'concord doctor' in that datacenter, and check the replication token of its servers."
  - alert: ConcordDatacenterUnreachable
    expr: consul_federation_servers == 0
    for: 2m
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.instance }} reaches no server of the datacenter {{ $labels.datacenter }}"
      remedy: "Run 'concord doctor' in both datacenters, and check ports 8300 and 8302 between them."
  - alert: ConcordPeeringFails
    expr: consul_peering_healthy == 0
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: "The peer {{ $labels.peer_name }} is not connected to {{ $labels.instance }}"
      remedy: "Run 'concord peering list', and look for 'peering:' in the logs of both leaders."
  - alert: ConcordVersionsMixed
    expr: count by (job) (count by (job, version) (consul_version)) > 1
    for: 1d
    labels: {severity: info}
    annotations:
      summary: "The agents have had {{ $value }} different versions for a day"
      remedy: "Finish the rolling upgrade."
