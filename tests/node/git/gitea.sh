#!/bin/bash
# Starts the Gitea in a folder that has `gitea`, `tls.crt` and `tls.key`, and writes `token`, `pid` and `output` there.
# The first start also takes its name, its address and its port.
set -euo pipefail
home=$1
# Gitea refuses to run as root.
gitea=(unshare --user --map-user 65534 env USER=nobody "HOME=$home" "$home/gitea" --config "$home/app.ini")
if [ ! -e "$home/token" ]; then
    cat >"$home/app.ini" <<END
WORK_PATH = $home
[server]
PROTOCOL = https
DOMAIN = $2
HTTP_ADDR = $3
HTTP_PORT = $4
CERT_FILE = $home/tls.crt
KEY_FILE = $home/tls.key
DISABLE_SSH = true
[database]
DB_TYPE = sqlite3
SQLITE_JOURNAL_MODE = WAL
[security]
INSTALL_LOCK = true
[cron.update_checker]
ENABLED = false
END
    "${gitea[@]}" migrate >/dev/null
    "${gitea[@]}" admin user create --username team --random-password --email team@example.com >/dev/null
    "${gitea[@]}" admin user generate-access-token --username team --scopes all --raw | tail -n 1 >"$home/token"
fi
setsid "${gitea[@]}" web &>>"$home/output" </dev/null &
echo $! >"$home/pid"
