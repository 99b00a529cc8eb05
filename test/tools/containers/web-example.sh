#!/usr/bin/env bash
# Runs the compose file of examples/web-nodes with the commands of its README, then removes the
# containers and volumes. Needs Docker with Compose, and port 4000 on loopback.
set -euo pipefail
cd "$(dirname "$0")/../../../examples/web-nodes"
compose() { docker compose -p helios-web-test -f docker-compose.multi-node.yml "$@"; }
trap 'compose down --volumes' EXIT

healthy() { compose ps | grep -c '(healthy)'; }
# The names of the nodes that answer 30 requests; "failed" is among them if a request fails.
nodes() {
  for _ in {1..30}; do
    curl -fsS http://localhost:4000/api/health | grep -o 'web[0-9]' || echo failed
  done | sort -u | xargs
}
expect() { # FUNCTION OUTPUT [ATTEMPTS]
  for _ in $(seq "${3:-1}"); do
    found=$($1 || true)
    if [ "$found" = "$2" ]; then echo "ok      $1: $2"; return; fi
    sleep 1
  done
  echo "FAILED  $1: expected $2, found $found"
  compose logs --tail 20
  exit 1
}

compose up -d
expect healthy 7 60
./test_multi_node.sh

compose stop web1
expect nodes 'web2 web3'
compose restart nginx
expect nodes 'web2 web3' 10
compose start web1
expect healthy 7 60
expect nodes 'web1 web2 web3'

compose stop store1
./test_multi_node.sh
