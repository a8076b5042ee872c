#!/bin/bash
# Runs as root on a clean Debian with systemd: installs the package as an administrator would, uses it, upgrades it, and removes it.
# /packages has it, and the same one again as a later version.
set -Eeuo pipefail
trap 'echo "FAILED: line $LINENO: $BASH_COMMAND"; journalctl --unit cairn --no-pager | tail -n 30' ERR

said() { grep -q "$1" /tmp/said || { cat /tmp/said; false; }; }
# Unlike `!`, it ends the script.
not() { if "$@"; then false; fi; }

dpkg --install /packages/cairn_1.deb > /tmp/said
said 'systemctl enable --now cairn'
[ "$(stat -c '%U %a' /var/lib/cairn)" = 'cairn 700' ]
not systemctl --quiet is-active cairn
not grep -v '^\(#\|$\)' /etc/cairn/server.toml

# It is ready when the command returns, with nothing set.
systemctl enable --quiet --now cairn
export CAIRN_MASTERS=http://127.0.0.1:7070 CAIRN_KEY_FILE=/var/lib/cairn/admin.key
cairn mb box
cairn put /usr/bin/dpkg cairn://box/
cairn cat cairn://box/dpkg | cmp - /usr/bin/dpkg

# The settings are read, and secrets come by systemd.
mkdir -p /etc/credstore
(umask 077 && echo "k:$(head -c 32 /dev/urandom | base64)" > /etc/credstore/cairn.kms-keys)
sed -i 's/^#\(kms-keys = \)/\1/; s/^#\(api-listen = \).*/\1"127.0.0.1:7081"/' /etc/cairn/server.toml
systemctl restart cairn
grep -q 127.0.0.1:7081 /var/lib/cairn/ready

# A newer one restarts nothing unasked, and keeps what the administrator set.
pid=$(systemctl show --property MainPID --value cairn)
dpkg --install /packages/cairn_2.deb > /tmp/said
said 'systemctl restart cairn'
[ "$(systemctl show --property MainPID --value cairn)" = "$pid" ]
systemctl restart cairn
grep -q 127.0.0.1:7081 /var/lib/cairn/ready
cairn cat cairn://box/dpkg | cmp - /usr/bin/dpkg

# The data outlives the package.
dpkg --remove cairn > /tmp/said
said /var/lib/cairn
not systemctl --quiet is-active cairn
dpkg --purge cairn > /tmp/said
said /var/lib/cairn
[ ! -e /etc/cairn/server.toml ]
dpkg --install /packages/cairn_2.deb > /dev/null
systemctl start cairn
cairn cat cairn://box/dpkg | cmp - /usr/bin/dpkg

# A reload loads a renewed certificate, from where the settings suggest.
certificate() { for end in crt key; do install -g cairn -m 440 "/packages/$1.$end" "/etc/cairn/tls.$end"; done; }
shows() { CAIRN_MASTERS=https://127.0.0.1:7070 CAIRN_CA_FILE=/packages/$1.crt cairn ls > /dev/null 2>&1; }
certificate old
sed -i 's/^#\(tls-\(cert\|key\) = \)/\1/' /etc/cairn/server.toml
systemctl restart cairn
shows old
pid=$(systemctl show --property MainPID --value cairn)
certificate renewed
systemctl reload cairn
for _ in {1..20}; do if shows renewed; then break; fi; sleep 1; done
shows renewed
[ "$(systemctl show --property MainPID --value cairn)" = "$pid" ]
systemctl stop cairn
echo "Debian package: installed, used, upgraded, removed and installed again; the files are still there; a renewed certificate is loaded"
