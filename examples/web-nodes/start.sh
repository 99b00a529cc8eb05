#!/usr/bin/env bash
# Starts three application nodes and nginx in front of them. Ctrl-C stops everything.
set -eu
cd "$(dirname "$0")"
command -v nginx >/dev/null || { echo "nginx is missing: apt install nginx-light"; exit 1; }
data=$(mktemp -d)
trap 'kill $(jobs -p) 2>/dev/null; wait; rm -rf "$data"' EXIT
trap exit INT TERM

for number in 1 2 3; do
  PORT=400$number NODE_NAME=web$number node server.mjs &
done
nginx -e stderr -p "$data" -c "$PWD/nginx.conf" &
echo "http://localhost:4000 is served by three nodes; ./test_multi_node.sh tries them"
wait
