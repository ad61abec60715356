#!/bin/sh
# Answers the office's requests on maintenance.*, for frond-maintenance@.service. The subject's last
# token selects a fixed command. The output is the answer, and an exit code other than 0 fails the request.
export DEBIAN_FRONTEND=noninteractive
# The previous package stays here until an update is confirmed or undone.
saved=/var/lib/frond-update

# Prints how many remotes are connected, or nothing if the monitoring port does not answer.
links_up() {
  timeout 30 frond links --json -c /etc/frond/server.conf | sed -n 's/^    "up": \([0-9]*\).*/\1/p'
}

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
  links_up >links
  [ -s links ] || echo "without a monitoring port, the update checks only that the server starts"
  sync partial.deb links
  mv partial.deb frond.deb
  sync .
)

# Succeeds if the server has a link, and as many as before the update.
is_working() {
  if [ -s "$saved/links" ]; then
    links=$(links_up)
    [ "${links:-0}" -gt 0 ] && [ "$links" -ge "$(cat "$saved/links")" ]
  else
    timeout 30 frond-server --healthcheck -c /etc/frond/server.conf
  fi
}

# Waits about five minutes for three successful checks in a row.
await_link() {
  ups=0
  for _ in $(seq 60); do
    ups=$((ups + 1))
    is_working 2>/dev/null || ups=0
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

subject_of() {
  if grep -Eiqs '^[^#]*strip_prefix[ :=]+(true|yes|on)' /etc/frond/*.conf /var/lib/frond/config/*.conf; then
    echo 'maintenance.*'
  else
    echo "commands.$1.maintenance.*"
  fi
}

# A pushed change can switch strip_prefix. This then ends the listener between two jobs, and systemd restarts it.
watch_subject() {
  while sleep 20 && kill -0 $$; do
    [ "$(subject_of "$1")" = "$subject" ] || pgrep -P $$ || kill $$
  done
}

if [ "$1" = listen ]; then
  # A power cut may have interrupted an update.
  confirm_update >&2
  subject=$(subject_of "$2")
  (watch_subject "$2" &) >/dev/null 2>&1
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
    # After a failed reinstallation, the saved package is still the last one that worked.
    [ -e "$saved/frond.deb" ] || save_package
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
