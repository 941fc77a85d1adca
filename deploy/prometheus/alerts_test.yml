# Causes each alert once, and looks at a cluster in which nothing is wrong: promtool test rules alerts_test.yml
rule_files: [alerts.yml]
evaluation_interval: 15s
tests:
- interval: 1m
  input_series:
  - {series: 'consul_disk_damaged{instance="a"}', values: '1x10'}
  - {series: 'consul_disk_damaged{instance="b"}', values: '0x10'}
  - {series: 'consul_disk_damage_found{instance="b"}', values: '0 1x9'}
  - {series: 'consul_disk_damaged{instance="c"}', values: '0x10'}
  - {series: 'consul_disk_unverified_seconds{instance="a"}', values: '90000x10'}
  - {series: 'consul_disk_unverified_seconds{instance="b"}', values: '60x10'}
  promql_expr_test:
  - expr: count(ALERTS{alertstate="firing",alertname="ConcordDataDamaged"})
    eval_time: 3m
    exp_samples: [{value: 2}]
  - expr: count(ALERTS{alertstate="firing",alertname="ConcordDataUnverified"})
    eval_time: 3m
    exp_samples: [{value: 1}]
- interval: 1m
  input_series:
  - {series: 'consul_leader_replication_acl_policies_status{instance="a"}', values: '0x10'}
  - {series: 'consul_leader_replication_config_entries_status{instance="a"}', values: '0x10'}
  - {series: 'consul_leader_replication_config_entries_status{instance="b"}', values: '0x10'}
  - {series: 'consul_federation_servers{instance="a",datacenter="dc1"}', values: '0x10'}
  - {series: 'consul_federation_servers{instance="a",datacenter="dc2"}', values: '3x10'}
  - {series: 'consul_peering_healthy{instance="a",peer_name="east"}', values: '0x10'}
  - {series: 'consul_peering_healthy{instance="a",peer_name="west"}', values: '1x10'}
  - {series: 'consul_cluster_data_gone{instance="a"}', values: '1x10'}
  - {series: 'consul_cluster_data_gone{instance="b"}', values: '1x10'}
  - {series: 'consul_leader_replication_primary_emptied{instance="c"}', values: '1x10'}
  - {series: 'consul_snapshot_backup_overdue{instance="a"}', values: '1x10'}
  - {series: 'consul_snapshot_backup_overdue{instance="b"}', values: '1x10'}
  promql_expr_test:
  - expr: count(ALERTS{alertstate="firing",alertname="ConcordBackupOverdue"})
    eval_time: 6m
    exp_samples: [{value: 1}]
  - expr: count(ALERTS{alertstate="firing",alertname="ConcordDataGone"})
    eval_time: 2m
    exp_samples: [{value: 2}]
  - expr: count(ALERTS{alertstate="firing",alertname="ConcordReplicationFails"})
    eval_time: 3m
    exp_samples: [{value: 2}]
  - expr: count(ALERTS{alertstate="firing",alertname="ConcordDatacenterUnreachable"})
    eval_time: 3m
    exp_samples: [{value: 1}]
  - expr: count(ALERTS{alertstate="firing",alertname="ConcordPeeringFails"})
    eval_time: 6m
    exp_samples: [{value: 1}]
- interval: 1m
  input_series:
  - {series: 'up{job="concord",instance="a"}', values: '0x10'}
  promql_expr_test:
  - expr: count(ALERTS{alertstate="firing",alertname="ConcordAgentDown"})
    eval_time: 2m
    exp_samples: [{value: 1}]
- interval: 1m
  input_series:
  - {series: 'consul_server_isLeader{job="concord",instance="a"}', values: '1 0x10'}
  - {series: 'consul_server_isLeader{job="concord",instance="b"}', values: '0x10'}
  promql_expr_test:
  - expr: count(ALERTS{alertstate="firing",alertname="ConcordNoLeader"})
    eval_time: 2m
    exp_samples: [{value: 1}]
- interval: 1m
  input_series:
  - {series: 'consul_autopilot_healthy{instance="a"}', values: '0x10'}
  promql_expr_test:
  - expr: count(ALERTS{alertstate="firing",alertname="ConcordServerUnhealthy"})
    eval_time: 2m
    exp_samples: [{value: 1}]
- interval: 1m
  input_series:
  - {series: 'consul_autopilot_failure_tolerance{instance="a"}', values: '0x10'}
  - {series: 'consul_raft_peers{instance="a"}', values: '2x10'}
  promql_expr_test:
  - expr: count(ALERTS{alertstate="firing",alertname="ConcordNoFailureTolerance"})
    eval_time: 7m
    exp_samples: [{value: 1}]
- interval: 1m
  input_series:
  - {series: 'consul_raft_state_leader{job="concord",instance="a"}', values: '0+1x10'}
  promql_expr_test:
  - expr: count(ALERTS{alertstate="firing",alertname="ConcordLeaderChanges"})
    eval_time: 10m
    exp_samples: [{value: 1}]
- interval: 1m
  input_series:
  - {series: 'consul_raft_leader_lastContact_sum{instance="a"}', values: '0+900x10'}
  - {series: 'consul_raft_leader_lastContact_count{instance="a"}', values: '0+3x10'}
  promql_expr_test:
  - expr: count(ALERTS{alertstate="firing",alertname="ConcordLeaderContactLate"})
    eval_time: 8m
    exp_samples: [{value: 1}]
- interval: 1m
  input_series:
  - {series: 'consul_raft_leader_dispatchLog_sum{instance="a"}', values: '0+900x10'}
  - {series: 'consul_raft_leader_dispatchLog_count{instance="a"}', values: '0+3x10'}
  promql_expr_test:
  - expr: count(ALERTS{alertstate="firing",alertname="ConcordDiskSlow"})
    eval_time: 8m
    exp_samples: [{value: 1}]
- interval: 1m
  input_series:
  - {series: 'consul_disk_free_bytes{instance="a"}', values: '2e9x10'}
  - {series: 'consul_disk_total_bytes{instance="a"}', values: '9e10x10'}
  promql_expr_test:
  - expr: count(ALERTS{alertstate="firing",alertname="ConcordDiskFull"})
    eval_time: 3m
    exp_samples: [{value: 1}]
- interval: 1m
  input_series:
  - {series: 'consul_disk_refusing_writes{instance="a"}', values: '0 1x10'}
  promql_expr_test:
  - expr: count(ALERTS{alertstate="firing",alertname="ConcordGrowthRefused"})
    eval_time: 2m
    exp_samples: [{value: 1}]
- interval: 1m
  input_series:
  - {series: 'consul_runtime_open_files{instance="a"}', values: '60000x10'}
  - {series: 'consul_runtime_max_files{instance="a"}', values: '65536x10'}
  promql_expr_test:
  - expr: count(ALERTS{alertstate="firing",alertname="ConcordFewFiles"})
    eval_time: 3m
    exp_samples: [{value: 1}]
- interval: 1m
  input_series:
  - {series: 'consul_agent_tls_cert_expiry{instance="a"}', values: '86400x10'}
  - {series: 'consul_agent_tls_cert_lifetime{instance="a"}', values: '31536000x10'}
  promql_expr_test:
  - expr: count(ALERTS{alertstate="firing",alertname="ConcordCertificateEnds"})
    eval_time: 3m
    exp_samples: [{value: 1}]
- interval: 1m
  input_series:
  - {series: 'consul_mesh_active_root_ca_expiry{instance="a"}', values: '2700000x10'}
  promql_expr_test:
  - expr: count(ALERTS{alertstate="firing",alertname="ConcordRootEnds"})
    eval_time: 3m
    exp_samples: [{value: 1}]
- interval: 1m
  input_series:
  - {series: 'consul_mesh_ca_cannot_sign{job="concord",instance="a"}', values: '1x10'}
  - {series: 'consul_mesh_ca_cannot_sign{job="concord",instance="b"}', values: '0x10'}
  promql_expr_test:
  - expr: count(ALERTS{alertstate="firing",alertname="ConcordCACannotSign"})
    eval_time: 6m
    exp_samples: [{value: 1}]
- interval: 1m
  input_series:
  - {series: 'consul_mesh_ca_cannot_renew{job="concord",instance="a"}', values: '1x10'}
  - {series: 'consul_mesh_ca_cannot_renew{job="concord",instance="b"}', values: '0x10'}
  promql_expr_test:
  - expr: count(ALERTS{alertstate="firing",alertname="ConcordCACannotRenew"})
    eval_time: 6m
    exp_samples: [{value: 1}]
- interval: 1m
  input_series:
  - {series: 'consul_memberlist_probe_tcpOnly{instance="a"}', values: '0+9x10'}
  promql_expr_test:
  - expr: count(ALERTS{alertstate="firing",alertname="ConcordUDPLost"})
    eval_time: 6m
    exp_samples: [{value: 1}]
- interval: 1m
  input_series:
  - {series: 'consul_raft_fsm_pending{instance="a"}', values: '20000x10'}
  promql_expr_test:
  - expr: count(ALERTS{alertstate="firing",alertname="ConcordLogGrows"})
    eval_time: 6m
    exp_samples: [{value: 1}]
- interval: 1m
  input_series:
  - {series: 'consul_client_rpc_failed{instance="a"}', values: '0+6x10'}
  - {series: 'consul_client_rpc{instance="a"}', values: '0+60x10'}
  promql_expr_test:
  - expr: count(ALERTS{alertstate="firing",alertname="ConcordRequestsFail"})
    eval_time: 8m
    exp_samples: [{value: 1}]
- interval: 1m
  input_series:
  - {series: 'consul_version{job="concord",version="1",instance="a"}', values: '1x1600'}
  - {series: 'consul_version{job="concord",version="2",instance="b"}', values: '1x1600'}
  promql_expr_test:
  - expr: count(ALERTS{alertstate="firing",alertname="ConcordVersionsMixed"})
    eval_time: 25h
    exp_samples: [{value: 1}]
- interval: 1m
  input_series:
  - {series: 'up{job="concord",instance="a"}', values: '1x30'}
  - {series: 'consul_server_isLeader{job="concord",instance="a"}', values: '1x30'}
  - {series: 'consul_server_isLeader{job="concord",instance="b"}', values: '0x30'}
  - {series: 'consul_autopilot_healthy{instance="a"}', values: '1x30'}
  - {series: 'consul_autopilot_failure_tolerance{instance="a"}', values: '1x30'}
  - {series: 'consul_raft_peers{instance="a"}', values: '3x30'}
  - {series: 'consul_raft_state_leader{job="concord",instance="a"}', values: '1x30'}
  - {series: 'consul_raft_leader_lastContact_sum{instance="a"}', values: '0+30x30'}
  - {series: 'consul_raft_leader_lastContact_count{instance="a"}', values: '0+3x30'}
  - {series: 'consul_raft_leader_dispatchLog_sum{instance="a"}', values: '0+30x30'}
  - {series: 'consul_raft_leader_dispatchLog_count{instance="a"}', values: '0+3x30'}
  - {series: 'consul_disk_free_bytes{instance="a"}', values: '4e10x30'}
  - {series: 'consul_disk_total_bytes{instance="a"}', values: '9e10x30'}
  - {series: 'consul_runtime_open_files{instance="a"}', values: '60x30'}
  - {series: 'consul_runtime_max_files{instance="a"}', values: '65536x30'}
  - {series: 'consul_agent_tls_cert_expiry{instance="a"}', values: '200000x30'}
  - {series: 'consul_agent_tls_cert_lifetime{instance="a"}', values: '259200x30'}
  - {series: 'consul_mesh_active_root_ca_expiry{instance="a"}', values: '315000000x30'}
  - {series: 'consul_mesh_ca_cannot_sign{instance="a"}', values: '0x30'}
  - {series: 'consul_mesh_ca_cannot_renew{instance="a"}', values: '0x30'}
  - {series: 'consul_memberlist_probe_tcpOnly{instance="a"}', values: '7x30'}
  - {series: 'consul_raft_log_entries{instance="a"}', values: '20000x30'}
  - {series: 'consul_raft_fsm_pending{instance="a"}', values: '3x30'}
  - {series: 'consul_client_rpc_failed{instance="a"}', values: '0+1x30'}
  - {series: 'consul_client_rpc{instance="a"}', values: '0+60x30'}
  - {series: 'consul_version{job="concord",version="1",instance="a"}', values: '1x30'}
  promql_expr_test:
  - expr: count(ALERTS{alertstate="firing"})
    eval_time: 25m
    exp_samples: []
