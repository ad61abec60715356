#!/bin/sh
# Answers the office's requests on maintenance.*, for frond-maintenance@.service. The subject's last
# token selects a fixed command. The output is the answer, and an exit code other than 0 fails the request.
export DEBIAN_FRONTEND=noninteractive
# The previous package stays here until an update is confirmed or undone.
saved=/var/lib/frond-update
source=/etc/apt/sources.list.d/frond.sources

package_field() {
  dpkg-query --show --showformat "\${$1}" frond 2>/dev/null
}

is_installed() {
  [ "$(package_field db:Status-Status)" = installed ]
}

# Prints how many remotes are connected, or nothing if the monitoring port does not answer.
links_up() {
  timeout 30 frond links --json -c /etc/frond/server.conf | sed -n 's/^    "up": \([0-9]*\).*/\1/p'
}

# Packs the installed files, because a repository may no longer have their version.
# The configuration is left out, or dpkg would take it for the default and replace it later.
save_package() (
  umask 022
  rm -rf "$saved"
  mkdir -p "$saved/root/DEBIAN" && cd "$saved" || exit
  dpkg-query --listfiles frond | grep -v /etc/ | while read -r file; do
    [ -f "$file" ] || continue
    mkdir -p "root${file%/*}" && cp -a "$file" "root$file" || exit
  done || exit
  dpkg-query --status frond | grep -Ev '^(Status:|Config-Version:|Conffiles:| /)' >root/DEBIAN/control || exit
  for script in $(dpkg-query --control-list frond | grep -E '^(pre|post)'); do
    dpkg-query --control-show frond "$script" >"root/DEBIAN/$script" || exit
    chmod 755 "root/DEBIAN/$script"
  done
  # dpkg-deb writes a temporary copy, and /tmp may be small.
  TMPDIR=$saved dpkg-deb -Zgzip -z1 --build root partial.deb >/dev/null || exit
  rm -r root
  links_up >links || exit
  [ -s links ] || echo "without a monitoring port, the update checks only that the server starts"
  sync partial.deb links && mv partial.deb frond.deb && sync .
)

prepare_rollback() {
  rm -f "$saved/failures" "$saved/linked"
  # After a failed reinstallation, the saved package is still the last one that worked.
  [ -e "$saved/frond.deb" ] || save_package || {
    echo "the installed package could not be saved in $saved, so nothing was updated"
    rm -rf "$saved"
    return 1
  }
}

# Succeeds if the server has a link, and as many as before the update.
is_working() {
  if [ -s "$saved/links" ]; then
    links=$(links_up)
    [ "${links:-0}" -gt 0 ] && [ "$links" -ge "$(cat "$saved/links")" ]
  else
    timeout 30 frond-server --healthcheck -c /etc/frond/server.conf
  fi
}

# Waits about five minutes for three successful checks in a row. A device may never run for that
# long at a time, so failures are also counted on disk, until the version has linked once.
await_link() {
  ups=0
  for _ in $(seq 60); do
    ups=$((ups + 1))
    if is_working 2>/dev/null; then
      touch "$saved/linked" && sync "$saved"
    else
      ups=0
      [ ! -e "$saved/linked" ] && echo >>"$saved/failures" && sync "$saved/failures" "$saved" &&
        [ "$(wc -l <"$saved/failures")" -ge 60 ] && return 1
    fi
    [ $ups -lt 3 ] || return 0
    sleep 5
  done
  return 1
}

# A power cut or a full disk may have stopped dpkg halfway. Another program may hold its lock.
finish_installation() {
  for _ in $(seq 20); do
    is_installed && return
    said=$(LC_ALL=C dpkg --force-confold --configure frond 2>&1)
    printf '%s\n' "$said" >&2
    case $said in
    *"locked by"*) sleep 30 ;;
    *) return ;;
    esac
  done
}

# apt-get succeeds even if the new server does not start. Fails if the update had to be undone.
confirm_update() {
  [ -e "$saved/frond.deb" ] || return 0
  previous=$(dpkg-deb --field "$saved/frond.deb" Version)
  finish_installation
  current=$(package_field Version)
  if ! is_installed; then
    echo "frond $current is only partly installed: reinstalling $previous"
  elif [ "$current" = "$previous" ] || await_link; then
    rm -r "$saved"
    return 0
  else
    echo "frond $current has no link to the hub: reinstalling $previous"
  fi
  # Another program may hold dpkg's lock.
  for _ in $(seq 20); do
    dpkg --force-confold --install "$saved/frond.deb" && rm -r "$saved" && break
    sleep 30
  done
  return 1
}

# Runs apt-get or apt-cache with Frond's source alone, and keeps the lists of the other sources.
with_source() {
  "$@" -o Dir::Etc::SourceList="$source" -o Dir::Etc::SourceParts=- -o APT::Get::List-Cleanup=false \
    -o Dir::Cache::pkgcache= -o Dir::Cache::srcpkgcache=
}

# Prints apt's output only if it fails, because the answer crosses a metered line.
install_frond() {
  output=$(apt-get -qq -o Dpkg::Options::=--force-confold -o Dpkg::Use-Pty=false -o DPkg::Lock::Timeout=600 \
    install --only-upgrade --no-install-recommends --no-remove "$@" frond 2>&1) && return
  printf '%s\n' "$output" | tail -n 20
  return 1
}

# Succeeds if the folder $1 has room for $2 times the installed package.
has_room() {
  size=$(package_field Installed-Size)
  needed=$((${size:-0} * $2))
  free=$(df -k --output=avail "$1" | tail -n 1)
  [ "$free" -lt $needed ] || return 0
  echo "not enough disk space: $1 has $((free / 1024)) MiB free, and the update needs $((needed / 1024 + 1)) MiB"
  return 1
}

# Installs the newest version in Frond's source, if that is newer than $old.
update_frond() {
  if [ ! -e "$source" ]; then
    echo "$source is missing: see \"Update Frond\" in docs/fleet-recipes.md"
    return 1
  fi
  # By default, apt-get only warns about a wrong signature or an unreachable server.
  with_source apt-get -qq update -o APT::Update::Error-Mode=any || return
  offered=$(with_source apt-cache madison frond | awk '$1 == "frond" { print $3; exit }')
  if [ -z "$offered" ]; then
    echo "the repository has no package frond for $(dpkg --print-architecture)"
    return 1
  fi
  finish_installation 2>/dev/null
  if is_installed && dpkg --compare-versions "$offered" le "$old"; then return 0; fi
  # apt-get refuses to work after an interrupted run of dpkg.
  dpkg --force-confold --configure --pending >/dev/null 2>&1
  # The update must not fill the spool's disk. A rollback needs most: the download, the saved
  # package, and two executables beside the one that the listener still runs.
  has_room /usr/bin 3 && has_room "${saved%/*}" 2 && install_frond --download-only && prepare_rollback || return
  install_frond
  code=$?
  confirm_update && [ $code = 0 ] || return
  if [ "$(package_field Version)" = "$old" ] && [ "$offered" != "$old" ]; then
    echo "apt did not choose $offered: see \"apt-cache policy frond\""
    return 1
  fi
  # After a failure, the download stays for the next request.
  rm -f /var/cache/apt/archives/frond_*.deb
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

# After an update, the listener still runs the deleted executable. SIGINT lets it finish its requests,
# and systemd restarts it. The idle minute gives it time to reconnect and send the update's answer.
watch_executable() {
  idle=0
  while sleep 20 && kill -0 $$; do
    idle=$((idle + 1))
    readlink /proc/$$/exe | grep -q 'frond.* (deleted)$' && ! pgrep -P $$ || idle=0
    [ $idle -le 3 ] || kill -INT $$
  done
}

if [ "$1" = listen ]; then
  # A power cut may have interrupted an update.
  confirm_update >&2
  # `frond reply` exits if the server's port is not open yet.
  while [ "$(systemctl is-active frond 2>/dev/null)" = activating ]; do sleep 1; done
  subject=$(subject_of "$2")
  (watch_subject "$2" &) >/dev/null 2>&1
  (watch_executable &) >/dev/null 2>&1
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
  old=$(package_field Version)
  if is_installed; then
    prepare_rollback || exit 1
  fi
  # Replace this line with your own update.
  apt-get -qq update && apt-get -qq -o Dpkg::Options::=--force-confold upgrade
  code=$?
  confirm_update || exit
  new=$(package_field Version)
  [ "$new" = "$old" ] || echo "frond was updated from $old to $new"
  exit $code
  ;;
update-frond)
  old=$(package_field Version)
  if [ -z "$old" ]; then
    echo "frond was not installed from its Debian package, so apt cannot update it"
    exit 1
  fi
  # The outcome comes first, because the office's table shows only the start of each answer.
  details=$(update_frond 2>&1)
  code=$?
  new=$(package_field Version)
  if [ "$new" != "$old" ] && [ $code = 0 ]; then
    outcome="frond was updated from $old to $new"
  elif [ "$new" != "$old" ]; then
    outcome="frond was changed from $old to $new, with errors"
  elif [ $code = 0 ]; then
    outcome="frond stays at $old: the repository has no newer version"
  else
    outcome="frond stays at $old: the update failed"
  fi
  printf %s "$outcome"
  [ -z "$details" ] || printf '\n%s' "$details"
  exit $code
  ;;
*)
  echo "use maintenance.report, maintenance.reboot, maintenance.update or maintenance.update-frond"
  exit 2
  ;;
esac
