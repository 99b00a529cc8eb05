# Three web nodes behind nginx at http://localhost:4000, and the Helios cluster that they share.
# In this folder of a clone: docker compose -f docker-compose.multi-node.yml up -d

# The image has its own health check.
x-store: &store
  build: ../..
  restart: unless-stopped
  stop_grace_period: 15s
  environment:
    # The web nodes connect without a password, and no port of the store is published.
    HELIOS_PROTECTED_MODE: "no"
    HELIOS_RAFT_PEERS: store1:store1:7000,store2:store2:7000,store3:store3:7000

x-web-environment: &web-environment
  LISTEN_HOST: 0.0.0.0
  PORT: "4000"
  HELIOS_NODES: store1:6379,store2:6379,store3:6379
  JWT_SECRET: ${JWT_SECRET:-}

# The Helios image also has Node, ioredis and the jobs library.
x-web: &web
  build: ../..
  restart: unless-stopped
  user: node
  entrypoint: [node, examples/web-nodes/server.mjs]
  command: []
  volumes: [".:/app/examples/web-nodes:ro"]
  networks:
    default:
      aliases: [web]
  healthcheck:
    test:
      - CMD
      - node
      - -e
      - "fetch('http://127.0.0.1:4000/api/health/ready').then(({ ok }) => process.exit(ok ? 0 : 1))"
    interval: 5s
    timeout: 5s
    start_period: 30s
  depends_on:
    store1: {condition: service_healthy}
    store2: {condition: service_healthy}
    store3: {condition: service_healthy}

services:
  nginx:
    image: nginx:stable
    restart: unless-stopped
    ports: ["127.0.0.1:4000:4000"]
    volumes: ["./nginx.compose.conf:/etc/nginx/nginx.conf:ro"]
    healthcheck:
      test: [CMD, curl, -fsS, "http://127.0.0.1:4000/api/health"]
      interval: 5s
      timeout: 5s
    depends_on:
      web1: {condition: service_healthy}
      web2: {condition: service_healthy}
      web3: {condition: service_healthy}

  web1:
    <<: *web
    environment:
      <<: *web-environment
      NODE_NAME: web1

  web2:
    <<: *web
    environment:
      <<: *web-environment
      NODE_NAME: web2

  web3:
    <<: *web
    environment:
      <<: *web-environment
      NODE_NAME: web3

  store1:
    <<: *store
    command: [-data-dir=/data, -raft, -raft-node-id=store1, "-raft-addr=store1:7000"]
    volumes: ["store1:/data"]

  store2:
    <<: *store
    command: [-data-dir=/data, -raft, -raft-node-id=store2, "-raft-addr=store2:7000"]
    volumes: ["store2:/data"]

  store3:
    <<: *store
    command: [-data-dir=/data, -raft, -raft-node-id=store3, "-raft-addr=store3:7000"]
    volumes: ["store3:/data"]

volumes:
  store1:
  store2:
  store3:
