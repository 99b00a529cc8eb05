#!/bin/sh
# Installs a folder that `helios-cli init` wrote on this host, then starts or reloads its service.
# Run it as root. It can run again at any time, and never touches the data.

set -eu
cd "$(dirname "$0")"

fail() {
  echo "install.sh: $*" >&2
  exit 1
}

checksum() {
  sha256sum <"$1" | cut -d ' ' -f 1
}

if [ -f etc/atlasd.yaml ]; then name=atlasd; else name=smtp; fi
service=helios-$name
# The checksums of the files that this folder has installed.
record=/etc/helios/.installed-$(cat identity)

[ "$(id -u)" -eq 0 ] || fail "run this script as root"
command -v "$service" >/dev/null || fail "$service is missing; run: npm install --global helios-atlas-*.tgz"

# These lists have one name per line, and omit hidden files.
IFS='
'
set -f
files=$(find -L etc ! -type d ! -path '*/.*')
directories=$(find -L etc -mindepth 1 -type d ! -path '*/.*')

for file in $files; do
  target=/etc/helios/${file#etc/}
  if [ -e "$target" ] && ! cmp -s "$file" "$target" && ! grep -qsx "$(checksum "$target")" "$record"; then
    fail "$target was edited on this host, or belongs to another node." \
      "Copy it into the node's folder, or move it away. Nothing was changed."
  fi
done

id helios >/dev/null 2>&1 ||
  useradd --system --user-group --home-dir /var/lib/helios --shell /usr/sbin/nologin helios
install -d -g helios -m 750 /etc/helios
for directory in $directories; do
  target=/etc/helios/${directory#etc/}
  [ -d "$target" ] || install -d -g helios -m 750 "$target"
done
previous=$(mktemp -d)
trap 'rm -rf "$previous"' EXIT
for file in $files; do
  target=/etc/helios/${file#etc/}
  mkdir -p "$previous/${file%/*}"
  if [ -e "$target" ]; then cp -p "$target" "$previous/$file"; fi
  grep -qsx "$(checksum "$file")" "$record" || checksum "$file" >>"$record"
  install -g helios -m 640 "$file" /etc/helios/.new
  mv /etc/helios/.new "$target"
done
if ! "$service" -config="/etc/helios/$name.yaml" -check-config >/dev/null; then
  for file in $files; do
    if [ -e "$previous/$file" ]; then cp -p "$previous/$file" "/etc/helios/${file#etc/}"; fi
  done
  fail "the new configuration is invalid; any previous files were put back"
fi
unset IFS

find systemd -type f | while read -r file; do
  install -D -m 644 "$file" "/etc/systemd/system/${file#systemd/}"
  for directory in $(sed -n 's/^ReadWritePaths=-//p' "$file"); do
    [ -d "$directory" ] || install -d -o helios -g helios -m 700 "$directory"
  done
done

systemctl daemon-reload
systemctl enable --quiet "$service"
systemctl reload-or-restart "$service"
