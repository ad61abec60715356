# Saves the installed version before an update, and afterwards confirms the update or undoes it.
# docs/internals/formats.md describes the files.

# An update is unconfirmed while $saved/frond.deb exists. The owner's file then runs the updater in $fallback.
saved=/var/lib/frond-update
fallback=/var/lib/frond-fallback
packaged=/usr/lib/frond/updater

# Succeeds if the updater in the folder $1 passes the test $2.
# Only the unit has NATS_URL, and a test after a reboot must use the same login as the one before the update.
passes() {
  [ "$(env -u NATS_URL timeout --kill-after 10 120 sh "$1/main.sh" "$2" 2>/dev/null </dev/null)" = ok ]
}

save_updater() {
  [ "$(realpath "$here")" != "$(realpath -m $fallback)" ] || return 0
  rm -rf $fallback.new && cp -RL "$here" $fallback.new && sync $fallback.new/* $fallback.new || return
  # Each step is a rename, so that a power cut never leaves half an updater.
  rm -rf $fallback.old
  [ ! -e $fallback ] || mv $fallback $fallback.old || return
  mv $fallback.new $fallback && sync "${fallback%/*}" && rm -rf $fallback.old
}

# Packs the installed files, because a repository may no longer have their version.
# The configuration is left out, or dpkg would take it for the default and replace it later.
save_package() (
  umask 022
  rm -rf $saved
  mkdir -p $saved/root/DEBIAN || exit
  # The local server may refuse the probe's subject. The new version then need not pass it either.
  if passes "$here" probe; then touch $saved/probed || exit; fi
  cd $saved || exit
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
  await_report || printf '%s\n' ${report:+"$report"} "without a monitoring port, the update checks only that the server starts"
  links_up >links && unopened_stores >unopened || exit
  sync partial.deb links unopened && mv partial.deb frond.deb && sync . ..
)

prepare_rollback() {
  rm -f $saved/failures $saved/linked
  # After a failed reinstallation, the saved package is still the last one that worked.
  [ -e $saved/frond.deb ] || { save_updater && save_package; } || {
    echo "the installed package could not be saved in $saved, so nothing was updated"
    rm -rf $saved
    return 1
  }
}

# The first step ends the update. Otherwise a power cut could leave the package without its count of links.
forget_rollback() {
  rm $saved/frond.deb && sync $saved && rm -r $saved
}

runs_deleted_frond() {
  readlink "/proc/$1/exe" | grep -q 'frond.* (deleted)$'
}

# A policy-rc.d can forbid the package to restart the server, which would leave the new version untested.
run_installed_server() {
  pid=$(unit_value MainPID)
  if runs_deleted_frond "$pid"; then
    systemctl restart --no-block frond
  elif [ "$pid" = 0 ] && systemctl is-enabled --quiet frond; then
    systemctl start --no-block frond
  fi
}

# Succeeds if the installed server runs, and has a link, and as many as before the update. It leaves the last $report.
is_working() {
  ! runs_deleted_frond "$(unit_value MainPID)" || return
  if [ -s $saved/links ]; then
    read_report && [ "$(links_up)" -gt 0 ] && [ "$(links_up)" -ge "$(cat $saved/links)" ]
  else
    as_server timeout 30 frond-server --healthcheck -c /etc/frond/server.conf
  fi
}

# Waits about five minutes for three successful checks in a row. A device may never run for that
# long at a time, so failures are also counted on disk, until the version has linked once.
await_link() {
  ups=0
  for _ in $(seq 60); do
    ups=$((ups + 1))
    if is_working 2>/dev/null; then
      touch $saved/linked && sync $saved
    else
      ups=0
      [ ! -e $saved/linked ] && echo >>$saved/failures && sync $saved/failures $saved &&
        [ "$(wc -l <$saved/failures)" -ge 60 ] && return 1
    fi
    [ $ups -lt 3 ] || return 0
    sleep 5
  done
  return 1
}

# The pauses outlast a restart of the server, during which the probe fails at once.
await_answer() {
  for _ in 1 2 3; do
    passes "$1" probe && return
    sleep 15
  done
  passes "$1" probe
}

# Prints why the installed version cannot stay, or nothing.
find_fault() {
  if ! passes $packaged check; then
    echo "has a broken updater"
  elif ! await_link >&2; then
    echo "has no link to the hub"
  elif [ -s $saved/links ] && [ -s $saved/unopened ] && [ "$(unopened_stores)" -gt "$(cat $saved/unopened)" ]; then
    echo "cannot open a spool or command queue"
  elif [ -e $saved/probed ] && ! await_answer $packaged; then
    echo "does not answer maintenance requests"
  fi
}

# A power cut or a full disk may have stopped dpkg halfway, also in a package that Frond depends on.
finish_installation() {
  has_status installed || configure_packages
  ! has_status unpacked || repair_packages
}

# Reinstalls the saved package, whose version is $1. It tries for ten minutes, as a lock or a full disk may pass.
roll_back() {
  for _ in $(seq 20); do
    if dpkg --force-confold --install $saved/frond.deb; then
      run_installed_server
      forget_rollback
      return
    fi
    # The files are back, and only a dependency is not ready. The next update or start completes that.
    if has_status unpacked && [ "$(package_field Version)" = "$1" ]; then break; fi
    sleep 30
  done
  run_installed_server
}

# apt-get succeeds even if the new server does not start. Fails if the update had to be undone.
confirm_update() {
  [ -e $saved/frond.deb ] || return 0
  previous=$(dpkg-deb --field $saved/frond.deb Version)
  finish_installation >&2
  current=$(package_field Version)
  fault="is only partly installed"
  if has_status installed; then
    run_installed_server
    fault=
    [ "$current" = "$previous" ] || fault=$(find_fault)
  fi
  if [ -n "$fault" ]; then
    echo "frond $current $fault: reinstalling $previous"
    roll_back "$previous"
    return 1
  fi
  [ "$current" = "$previous" ] || keep_as_base
  forget_rollback
}

# Runs a command that may update Frond. Undoes an update that does not work, and then sets $undone.
with_rollback() {
  undone=
  case $(package_field db:Status-Status) in
  "" | not-installed | config-files) ;;
  *) prepare_rollback || return ;;
  esac
  ("$@")
  result=$?
  confirm_update && return $result
  undone=yes
  return 1
}
