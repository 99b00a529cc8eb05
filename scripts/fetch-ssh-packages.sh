#!/bin/sh
# Downloads OpenSSH and sudo for the deployment tests, which unpack them in a private mount
# namespace. Installing them would start an ssh server on this machine.
set -eu
folder=${XDG_CACHE_HOME:-$HOME/.cache}/helios-ci/ssh-packages
[ ! -d "$folder" ] || exit 0
rm -rf "$folder.new"
mkdir -p "$folder.new"
cd "$folder.new"

download() {
  wanted='openssh-server openssh-client sudo'
  missing=$(apt-get install --simulate --no-install-recommends $wanted | awk '$1 == "Inst" && $3 !~ /^\[/ { print $2 }')
  apt-get download -qq -o APT::Sandbox::User=root $(printf '%s\n' $wanted $missing | sort -u)
}

download || { apt-get update -qq && download; }
mv "$folder.new" "$folder"
