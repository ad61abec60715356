#!/bin/sh
# Answers the office's requests on maintenance.*, for frond-maintenance@.service. The subject's last
# token selects a fixed command. The output is the answer, and an exit code other than 0 fails the request.
export DEBIAN_FRONTEND=noninteractive
# The previous package stays here until an update is confirmed or undone.
saved=/var/lib/frond-update

# Packs the installed files, because a repository may no longer have their version.
# The configuration is left out, or dpkg would take it for the default and replace it later.
save_package() (
  set -e
  umask 022
  rm -rf "$saved"
  mkdir -p "$saved/root/DEBIAN"
  cd "$saved"
  dpkg-query --listfiles frond | grep -v /etc/ | while read -r file; do
    [ -f "$file" ] || continue
    mkdir -p "root${file%/*}"
    cp -a "$file" "root$file"
  done
  dpkg-query --status frond | grep -Ev '^(Status:|Config-Version:|Conffiles:| /)' >root/DEBIAN/control
  for script in $(dpkg-query --control-list frond | grep -E '^(pre|post)'); do
    dpkg-query --control-show frond "$script" >"root/DEBIAN/$script"
    chmod 755 "root/DEBIAN/$script"
  done
  dpkg-deb -Zgzip -z1 --build root partial.deb >/dev/null
  rm -r root
  sync partial.deb
  mv partial.deb frond.deb
  sync .
)

# Waits about five minutes for a link that is up at three checks in a row.
await_link() {
  ups=0
  for _ in $(seq 60); do
    ups=$((ups + 1))
    timeout 30 frond links --json -c /etc/frond/server.conf 2>/dev/null | grep -q '"state": "up"' || ups=0
    [ $ups -lt 3 ] || return 0
    sleep 5
  done
  return 1
}

# apt-get succeeds even if the new server does not start. Fails if the update had to be undone.
confirm_update() {
  [ -e "$saved/frond.deb" ] || return 0
  previous=$(dpkg-deb --field "$saved/frond.deb" Version)
  current=$(dpkg-query --show --showformat '${Version} ${db:Status-Status}' frond)
  if [ "$current" = "$previous installed" ] || await_link; then
    rm -r "$saved"
    return 0
  fi
  echo "frond ${current% *} has no link to the hub: reinstalling $previous"
  # Another program may hold dpkg's lock.
  for _ in $(seq 20); do
    dpkg --force-confold --install "$saved/frond.deb" && rm -r "$saved" && break
    sleep 30
  done
  return 1
}

if [ "$1" = listen ]; then
  # A power cut may have interrupted an update.
  confirm_update >&2
  subject="commands.$2.maintenance.*"
  if grep -Eiqs '^[^#]*strip_prefix[ :=]+(true|yes|on)' /etc/frond/*.conf /var/lib/frond/config/device.conf; then
    subject='maintenance.*'
  fi
  # A device from `frond fleet issue` has no local certificate. The example's device.conf has one.
  set -- --server "${NATS_URL:-nats://127.0.0.1:4222}"
  if grep -q '^[^#]*local\.pem' /etc/frond/*.conf; then
    set -- --server "${NATS_URL:-tls://localhost:4111}" --tlsca /etc/frond/local.pem
  fi
  # `env -u` removes the payload, so that it never reaches the shell.
  exec frond --no-context "$@" reply "$subject" --command "env -u NATS_REQUEST_BODY -u NATS_URL sh $0"
fi

exec 2>&1
case "${NATS_REQUEST_SUBJECT##*.}" in
report)
  # Both commands exit with 1 if they find a fault, which is what the report is for.
  echo "== frond links"
  frond links -c /etc/frond/server.conf
  echo "== frond doctor"
  frond doctor -q -c /etc/frond/server.conf
  echo "== log"
  journalctl --unit frond --lines 40 --no-pager --no-hostname
  ;;
reboot)
  # The delay lets the device store the answer first.
  shutdown -r +1
  ;;
update)
  if dpkg-query --status frond 2>/dev/null | grep -q '^Status:.* installed'; then
    save_package
    if [ ! -e "$saved/frond.deb" ]; then
      echo "the installed package could not be saved in $saved, so nothing was updated"
      rm -rf "$saved"
      exit 1
    fi
  fi
  # Replace this line with your own update.
  apt-get -qq update && apt-get -qq -o Dpkg::Options::=--force-confold upgrade
  code=$?
  confirm_update && exit $code
  ;;
*)
  echo "use maintenance.report, maintenance.reboot or maintenance.update"
  exit 2
  ;;
esac
