# Member 2 of a three-node cluster on one machine. Start it with
#   bin/helios-atlasd -config=cluster-configs/cluster-node2.yaml
# docs/reference/configuration.md lists all settings with their defaults, flags and variables.

atlas:
  data_dir: "./data/node2"
  listen: ":6380"
  aof_fsync: "every"
  snapshot_interval_cmds: 10000
  snapshot_interval_time: "5m"
  raft:
    enabled: true
    node_id: "node-2"
    bind_addr: "127.0.0.1:7001"
    data_dir: "./data/node2/raft"
    heartbeat_timeout: "100ms"
    election_timeout: "500ms"
    snapshot_threshold: 10000
    peers:
      - id: "node-1"
        address: "127.0.0.1:7000"
      - id: "node-3"
        address: "127.0.0.1:7002"

gateway:
  listen: ":8444"

observability:
  log_level: "info"
  metrics_enabled: true
  metrics_port: ":9091"
