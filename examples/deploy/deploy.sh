#!/bin/sh
# Copies the folders that `helios-cli init` wrote to their hosts, and runs each install.sh as root.
# Needs ssh access as root, or as a user with passwordless sudo.
#
# Usage: deploy.sh [ID...]    (default: all store nodes, then all mail nodes)

set -eu
cd "$(dirname "$0")"

if [ $# -eq 0 ]; then
  for id in node-* mail-*; do
    if [ -d "$id" ]; then set -- "$@" "$id"; fi
  done
fi
for id; do
  if [ ! -f "$id/host" ]; then
    echo "deploy.sh: $PWD/$id is not a node's folder" >&2
    exit 2
  fi
done

remote='set -e
folder=$(mktemp -d)
trap "rm -rf $folder" EXIT
tar -xmof - -C "$folder"
if [ "$(id -u)" -eq 0 ]; then sh "$folder/install.sh"; else sudo sh "$folder/install.sh"; fi'

# Stop at the first failure, so that a bad change reaches only one host.
while [ $# -gt 0 ]; do
  host=$(cat "$1/host")
  echo "Deploying $1 to $host"
  if ! tar -cf - -C "$1" install.sh identity etc systemd | ssh "$host" "$remote"; then
    echo "deploy.sh: $1 failed. To resume, run: $0 $*" >&2
    exit 1
  fi
  shift
done
