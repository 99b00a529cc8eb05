#!/bin/sh
# Builds the Debian system that the hosts of the deployment drill boot, with real systemd. It needs
# root and debootstrap, and takes about two minutes the first time and after a change of packages.
set -eu
folder=${XDG_CACHE_HOME:-$HOME/.cache}/helios-ci/host-root

# The hosts run this machine's Node, so they get the same release of Debian and Node's libraries.
. /etc/os-release
packages=systemd,systemd-sysv,dbus,openssh-server,sudo,iproute2,libstdc++6,libatomic1,curl
if grep -qsxF "$packages" "$folder/.packages"; then exit 0; fi

command -v debootstrap >/dev/null || { echo 'debootstrap is missing. Install that package' >&2; exit 1; }
rm -rf --one-file-system "$folder" "$folder.new"
mkdir -p "$folder.new"
unshare --mount debootstrap --variant=minbase --include=$packages "$VERSION_CODENAME" "$folder.new" >/dev/null
echo "$packages" >"$folder.new/.packages"
mv "$folder.new" "$folder"
