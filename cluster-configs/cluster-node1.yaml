# Member 1 of a three-node cluster on one machine. Start it with
#   bin/helios-atlasd -config=cluster-configs/cluster-node1.yaml
# docs/reference/configuration.md lists all settings with their defaults, flags and variables.

atlas:
  data_dir: "./data/node1"
  listen: ":6379"
  aof_fsync: "every"
  snapshot_interval_cmds: 10000
  snapshot_interval_time: "5m"
  raft:
    enabled: true
    node_id: "node-1"
    bind_addr: "127.0.0.1:7000"
    data_dir: "./data/node1/raft"
    heartbeat_timeout: "100ms"
    election_timeout: "500ms"
    snapshot_threshold: 10000
    peers:
      - id: "node-2"
        address: "127.0.0.1:7001"
      - id: "node-3"
        address: "127.0.0.1:7002"

gateway:
  listen: ":8443"

observability:
  log_level: "info"
  metrics_enabled: true
  metrics_port: ":9090"
