# The jobs `update` and `update-frond`.
source=/etc/apt/sources.list.d/frond.sources
# needrestart would restart the maintenance unit at the end of apt-get, and so kill the job.
needrestart_exemption=/etc/needrestart/conf.d/frond.conf

upgrade_packages() {
  discard_damaged_lists
  apt_get update || return
  # After a failure, apt tries the download itself.
  download_frond upgrade >/dev/null
  apt_get upgrade
  code=$?
  if [ $code != 0 ] && discard_damaged_packages; then
    repair_packages
    apt_get upgrade
    code=$?
  fi
  [ -z "$downloads" ] || echo "frond: $downloads"
  return $code
}

repair_and_run() {
  ! needs_repair || repair_packages
  "$@"
}

# The job `update`, with the command that upgrades the system.
update_system() {
  # With the exemption, needrestart still restarts the other services.
  [ -e $needrestart_exemption ] || export NEEDRESTART_SUSPEND=1
  old=$(package_field Version)
  with_rollback repair_and_run "$@"
  code=$?
  new=$(package_field Version)
  [ "$new" = "$old" ] || [ -n "$undone" ] || echo "frond was updated from $old to $new"
  return $code
}

# Runs an apt command with Frond's source alone, and keeps the lists of the other sources.
with_source() {
  "$@" -o Dir::Etc::SourceList=$source -o Dir::Etc::SourceParts=- -o APT::Get::List-Cleanup=false \
    -o Dir::Cache::pkgcache= -o Dir::Cache::srcpkgcache=
}

# Runs apt_get or download_frond with the arguments that install Frond alone.
only_frond() {
  "$@" install --only-upgrade --no-install-recommends --no-remove -o Dpkg::Use-Pty=false frond
}

# Succeeds if the folder $1, with $3 KiB more, has room for $2 times the installed package.
has_room() (
  size=$(package_field Installed-Size)
  needed=$((${size:-0} * $2))
  free=$(free_kibibytes "$1")
  [ $((free + $3)) -lt $needed ] || exit 0
  echo "not enough disk space: $1 has $((free / 1024)) MiB free, and the update needs $((needed / 1024 + 1)) MiB"
  exit 1
)

# The update must not fill the spool's disk. A rollback needs most: the download, the saved
# package, and two executables beside the one that the listener still runs.
update_fits() {
  has_room /usr/bin 3 "$1" && has_room "${saved%/*}" 2 "$1"
}

# An earlier attempt's files do not count against the update. The base of the patches is deleted if only it is in the way.
make_room() {
  [ -e "$saved/frond.deb" ] || rm -rf "$saved"
  fetched=$(kibibytes_in "$next")
  update_fits "$fetched" >/dev/null && return
  if update_fits $((fetched + $(kibibytes_in "$base"))) >/dev/null; then rm -f "$base"; fi
  update_fits "$fetched"
}

# Installs the newest version in Frond's source, if that is newer than $old.
install_newest() {
  if [ ! -e $source ]; then
    echo "$source is missing: see \"Update Frond\" in docs/fleets/fleet-recipes.md"
    return 1
  fi
  discard_damaged_lists
  # By default, apt-get only warns about a wrong signature or an unreachable server.
  with_source apt_get update -o APT::Update::Error-Mode=any || return
  offered=$(with_source apt-cache madison frond | awk '$1 == "frond" { print $3; exit }')
  if [ -z "$offered" ]; then
    echo "the repository has no package frond for $(dpkg --print-architecture)"
    return 1
  fi
  if has_status installed && dpkg --compare-versions "$offered" le "$old"; then
    confirm_update
    return
  fi
  make_room || return
  # A repair updates Frond if another package needs the new version.
  ! needs_repair || with_rollback repair_packages || return
  only_frond download_frond && quietly only_frond apt_get --download-only || return
  with_rollback quietly only_frond apt_get || return
  if [ "$(package_field Version)" = "$old" ] && [ "$offered" != "$old" ]; then
    echo "apt did not choose $offered: see \"apt-cache policy frond\""
    return 1
  fi
}

# The job `update-frond`.
update_frond() {
  export NEEDRESTART_SUSPEND=1
  old=$(package_field Version)
  if [ -z "$old" ]; then
    echo "frond was not installed from its Debian package, so apt cannot update it"
    return 1
  fi
  # The outcome comes first, because the office's table shows only the start of each answer.
  details=$(
    downloads=
    install_newest 2>&1
    code=$?
    printf %s "$downloads"
    exit $code
  )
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
  return $code
}
