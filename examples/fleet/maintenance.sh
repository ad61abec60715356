#!/bin/sh
# Answers the office's requests on maintenance.*, for frond-maintenance@.service. The subject's last
# token selects a fixed command. The output is the answer, and an exit code other than 0 fails the request.
# This file is for your own jobs. Frond's package has the others, and each update replaces those.

# The previous version's updater runs until an update is confirmed, and whenever the package has no working one.
# With neither, as with npm, the spare copy at the end of this file runs.
updater=/usr/lib/frond/updater/main.sh
fallback=/var/lib/frond-fallback/main.sh
if [ -e $fallback ] && [ -e /var/lib/frond-update/frond.deb ]; then
  updater=$fallback
elif [ "$(timeout 60 sh $updater check 2>/dev/null)" != ok ]; then
  updater=$fallback
  [ -e $fallback ] || updater=$(sed -n 's/^#|//p' "$0" | sh)
fi
export FROND_MAINTENANCE_SCRIPT="$0"
# Only the unit passes arguments, so that no caller can name a command.
[ "${1-}" = listen ] || set --

case "${NATS_REQUEST_SUBJECT##*.}" in
# A job of your own:
#   restart-app) systemctl restart my-app ;;
# Your own system update, with Frond's rollback around it:
#   update) exec sh "$updater" update /usr/local/sbin/my-update ;;
*) exec sh "$updater" "$@" ;;
esac

# The rest is the spare copy of the updater, which `npm run docs` generates. Put your jobs above it.
#|set -e
#|umask 022
#|folder=/run/frond-updater
#|mkdir -p $folder 2>/dev/null && [ -w $folder ] || folder=$(mktemp -d)
#|cat >"$folder/apt.sh.$$" <<'END_OF_PART'
#|export DEBIAN_FRONTEND=noninteractive
#|lists=/var/lib/apt/lists/
#|archives=/var/cache/apt/archives/
#|eval "$(apt-config shell lists Dir::State::Lists/d archives Dir::Cache::Archives/d 2>/dev/null)"
#|package_field() {
#|  dpkg-query --show --showformat "\${$1}" frond 2>/dev/null
#|}
#|has_status() {
#|  [ "$(package_field db:Status-Status)" = "$1" ]
#|}
#|await_lock() (
#|  tries=$(($1 * 12))
#|  shift
#|  while :; do
#|    output=$({
#|      LANGUAGE=C "$@" 2>&1
#|      printf '\nfrond-exit-code %s\n' $?
#|    } | sed '/^frond-exit-code /q')
#|    code=${output##* }
#|    output=$(printf '%s\n' "$output" | sed '$d')
#|    tries=$((tries - 1))
#|    if [ "$code" = 0 ] || [ $tries = 0 ]; then break; fi
#|    printf '%s\n' "$output" | grep -Eq '^E: Could not get lock|^dpkg: error: .*locked by' || break
#|    sleep 5
#|  done
#|  [ -z "$output" ] || printf '%s\n' "$output"
#|  exit "$code"
#|)
#|apt_get() {
#|  await_lock 60 apt-get -qq "$@" -o Dpkg::Options::=--force-confold
#|}
#|quietly() (
#|  output=$("$@" 2>&1) && exit
#|  printf '%s\n' "$output" | tail -n 20
#|  exit 1
#|)
#|discard_damaged_lists() (
#|  cd "$lists" 2>/dev/null || exit 0
#|  find . -maxdepth 1 -type f -name '*_*' -empty -delete
#|  for release in ./*_InRelease; do
#|    grep -qs '^-----END PGP SIGNATURE' "$release" || rm -f "$release"
#|  done
#|  for release in ./*Release; do
#|    grep -qs '^SHA256:' "$release" || continue
#|    for list in "${release%_*}"_*Packages*; do
#|      [ -f "$list" ] || continue
#|      digest=$(/usr/lib/apt/apt-helper cat-file "$list" 2>/dev/null | sha256sum)
#|      grep -qs "${digest%% *}" ./*Release || rm -f "$list"
#|    done
#|  done
#|)
#|discard_damaged_packages() (
#|  code=1
#|  for file in "$archives"*.deb; do
#|    [ -f "$file" ] || continue
#|    dpkg-deb --fsys-tarfile "$file" >/dev/null 2>&1 || { rm "$file" && code=0; }
#|  done
#|  exit $code
#|)
#|configure_packages() {
#|  await_lock 10 dpkg --force-confold --configure --pending
#|}
#|needs_repair() {
#|  ! apt_get check >/dev/null ||
#|    dpkg-query --show --showformat '${db:Status-Abbrev}\n' 2>/dev/null | grep -qv '^.[inc] '
#|}
#|fix_dependencies() {
#|  apt_get install --fix-broken --no-remove --no-install-recommends
#|}
#|repair_packages() {
#|  configure_packages >/dev/null
#|  fix_dependencies >/dev/null && return
#|  discard_damaged_packages
#|  discard_damaged_lists
#|  apt_get update >/dev/null
#|  quietly fix_dependencies || echo "the installed packages could not be repaired"
#|}
#|END_OF_PART
#|mv "$folder/apt.sh.$$" "$folder/apt.sh"
#|cat >"$folder/download.sh.$$" <<'END_OF_PART'
#|cache=/var/cache/frond-update
#|base=$cache/base.deb
#|next=$cache/next
#|checksum_of() {
#|  sha256sum 2>/dev/null <"$1" | cut -d ' ' -f 1
#|}
#|has_checksum() {
#|  [ -f "$1" ] && [ "$(checksum_of "$1")" = "$2" ]
#|}
#|kibibytes_in() {
#|  du -skc "$1" 2>/dev/null | tail -n 1 | cut -f 1
#|}
#|free_kibibytes() {
#|  df -k --output=avail "$1" | tail -n 1
#|}
#|megabytes() {
#|  LC_ALL=C awk -v bytes="$1" 'BEGIN { printf "%.1f MB", bytes / 1e6 }'
#|}
#|continue_download() (
#|  part=$next/partial/$2
#|  [ ! -s "$next/$2.time" ] || touch -c -h -d "$(cat "$next/$2.time")" "$part" 2>/dev/null
#|  (
#|    trap '' XFSZ
#|    ulimit -f $(($3 / 512 + 1))
#|    LANGUAGE=C /usr/lib/apt/apt-helper -qq -o Debug::Acquire::http=true -o Debug::Acquire::https=true \
#|      download-file "$1" "$part" "SHA256:$2"
#|  ) 2>&1 | while IFS=$(printf ' \r') read -r name value; do
#|    case $name in
#|    HTTP/*) status=${value%% *} ;;
#|    [Ll]ast-[Mm]odified:)
#|      case $status in 200 | 206) printf '%s\n' "$value" >"$next/$2.time" && sync "$next/$2.time" "$next" ;; esac
#|      ;;
#|    E:) printf 'E: %s\n' "$value" ;;
#|    esac
#|  done
#|  has_checksum "$part" "$2"
#|)
#|fetch() (
#|  has_checksum "$4" "$2" && exit
#|  part=$next/partial/$2
#|  rm -f "$part.FAILED"
#|  tries=1
#|  [ ! -s "$part" ] || tries=2
#|  for _ in $(seq $tries); do
#|    errors=$(continue_download "$@") && mv "$part" "$4" && exit
#|    [ -e "$part.FAILED" ] || break
#|  done
#|  printf '%s\n' "$errors"
#|  exit 1
#|)
#|index_field() {
#|  printf '%s\n' "$entry" | sed -n "s/^$1: //p"
#|}
#|rebuild_package() {
#|  [ -f "$base" ] || return
#|  read -r _ patch_sum patch_size patch_path <<END
#|$(printf '%s\n' "$entry" | grep "^ $(checksum_of "$base") ")
#|END
#|  [ -n "$patch_path" ] || return
#|  if ! command -v zstd >/dev/null; then
#|    reason=", because zstd is not installed"
#|    return 1
#|  fi
#|  reason=", because the patch of $(megabytes "$patch_size") failed"
#|  [ ! -e "$next/partial/$patch_sum.FAILED" ] || return
#|  fetch "${url%/pool/*}/$patch_path" "$patch_sum" "$patch_size" "$next/patch" >/dev/null || return
#|  zstd -qq --decompress --stdout --long=27 --patch-from="$base" "$next/patch" 2>/dev/null |
#|    head -c "$size" >"$next/rebuilt"
#|  if ! has_checksum "$next/rebuilt" "$sum"; then
#|    rm -f "$next/rebuilt"
#|    return 1
#|  fi
#|  mv "$next/rebuilt" "$next/package" && downloads="downloaded a patch of $(megabytes "$patch_size")"
#|}
#|obtain_package() {
#|  if has_checksum "$next/package" "$sum" || { has_checksum "$1" "$sum" && cp "$1" "$next/package"; }; then
#|    downloads="downloaded nothing: the package was already on the device"
#|    [ ! -s "$next/summary" ] || downloads="an earlier attempt $(cat "$next/summary")"
#|    return 0
#|  fi
#|  if [ "$(index_field Frond-Patches)" != 1 ] || ! rebuild_package; then
#|    fetch "$url" "$sum" "$size" "$next/package" || return
#|    downloads="downloaded the whole package of $(megabytes "$size")$reason"
#|  fi
#|  echo "$downloads" >"$next/summary"
#|}
#|prepare_cache() {
#|  (umask 022 && mkdir -p "$next/partial" "$archives") && touch "$next/$sum.wanted" || return
#|  chown _apt "$next/partial"
#|  [ $(($(free_kibibytes "$next") + $(kibibytes_in "$next"))) -gt $((size / 1024)) ]
#|}
#|download_frond() {
#|  downloads=
#|  reason=
#|  apt_get --simulate "$@" | grep -q '^Inst frond ' || return 0
#|  entry=$(apt-cache show --no-all-versions frond)
#|  sum=$(index_field SHA256)
#|  read -r url file size _ <<END
#|$(cd / && apt-get -qq download --print-uris frond | sed "s/^'//; s/' / /")
#|END
#|  case $sum:$url in ?*:http://* | ?*:https://*) ;; *) return 0 ;; esac
#|  [ -e "$next/$sum.wanted" ] || rm -rf "$next"
#|  has_checksum "$archives$file" "$sum" || rm -f "$archives$file"
#|  prepare_cache 2>/dev/null || return 0
#|  obtain_package "$archives$file" && sync "$next/package" "$next" || return
#|  [ -n "$(index_field Frond-Patches)" ] || downloads=
#|  ln -f "$next/package" "$archives$file" 2>/dev/null || cp "$next/package" "$archives$file"
#|}
#|keep_as_base() {
#|  [ ! -f "$next/package" ] || mv "$next/package" "$base"
#|  rm -rf "$next" "$archives"frond_*.deb
#|}
#|END_OF_PART
#|mv "$folder/download.sh.$$" "$folder/download.sh"
#|cat >"$folder/listener.sh.$$" <<'END_OF_PART'
#|exec_client() {
#|  if grep -q '^[^#]*local\.pem' /etc/frond/*.conf; then
#|    exec frond --no-context --server "${NATS_URL:-tls://localhost:4111}" --tlsca /etc/frond/local.pem "$@"
#|  fi
#|  exec frond --no-context --server "${NATS_URL:-nats://127.0.0.1:4222}" "$@"
#|}
#|serve() {
#|  exec_client reply "$1" --command "env -u NATS_REQUEST_BODY -u NATS_URL sh $2"
#|}
#|subject_of() {
#|  if as_server grep -Eiqs '^[^#]*strip_prefix[ :=]+(true|yes|on)' /etc/frond/*.conf /var/lib/frond/config/*.conf; then
#|    echo 'maintenance.*'
#|  else
#|    echo "commands.$1.maintenance.*"
#|  fi
#|}
#|watch_subject() {
#|  while sleep 20 && kill -0 $$; do
#|    [ "$(subject_of "$1")" = "$subject" ] || pgrep -P $$ || kill $$
#|  done
#|}
#|watch_executable() {
#|  idle=0
#|  while sleep 20 && kill -0 $$; do
#|    idle=$((idle + 1))
#|    runs_deleted_frond $$ && ! pgrep -P $$ || idle=0
#|    [ $idle -le 3 ] || kill -INT $$
#|  done
#|}
#|listen() {
#|  while [ "$(systemctl is-active frond 2>/dev/null)" = activating ]; do sleep 1; done
#|  subject=$(subject_of "$1")
#|  (watch_subject "$1" &) >/dev/null 2>&1
#|  (watch_executable &) >/dev/null 2>&1
#|  serve "$subject" "${FROND_MAINTENANCE_SCRIPT:-$0}"
#|}
#|probe_listener() (
#|  exec >/dev/null 2>&1
#|  subject=_INBOX.frond-updater-$$.probe
#|  serve "$subject" "$1" &
#|  listener=$!
#|  trap 'kill $listener' EXIT
#|  for _ in $(seq 10); do
#|    exec_client request --timeout 10s "$subject" probe | grep -q '^use maintenance' && exit
#|    kill -0 $listener || break
#|    sleep 1
#|  done
#|  exit 1
#|)
#|END_OF_PART
#|mv "$folder/listener.sh.$$" "$folder/listener.sh"
#|cat >"$folder/main.sh.$$" <<'END_OF_PART'
#|here=$(dirname "$0")
#|. "$here/apt.sh"
#|. "$here/download.sh"
#|. "$here/listener.sh"
#|. "$here/rollback.sh"
#|. "$here/server.sh"
#|. "$here/update.sh"
#|[ "${1-}" = check ] || server_rights=$(find_server_rights)
#|run_job() {
#|  case "${NATS_REQUEST_SUBJECT##*.}" in
#|  report)
#|    echo "== frond links"
#|    as_server frond links -c /etc/frond/server.conf
#|    echo "== frond doctor"
#|    as_server frond doctor -q -c /etc/frond/server.conf
#|    echo "== log"
#|    journalctl --unit frond --lines 40 --no-pager --no-hostname
#|    ;;
#|  reboot)
#|    shutdown -r +1
#|    ;;
#|  update) update_system upgrade_packages ;;
#|  update-frond) update_frond ;;
#|  *)
#|    echo "use maintenance.report, maintenance.reboot, maintenance.update or maintenance.update-frond"
#|    return 2
#|    ;;
#|  esac
#|}
#|case ${1-} in
#|"") run_job 2>&1 ;;
#|update)
#|  shift
#|  update_system "$@" 2>&1
#|  ;;
#|listen)
#|  confirm_update >&2
#|  listen "$2"
#|  ;;
#|check)
#|  for name in repair_packages download_frond listen confirm_update await_report update_frond; do
#|    [ "$(command -v $name)" = $name ] || exit 1
#|  done
#|  echo ok
#|  ;;
#|probe) probe_listener "$0" && echo ok ;;
#|*)
#|  echo "unknown argument \"$1\": use update, listen, check or probe" >&2
#|  exit 2
#|  ;;
#|esac
#|END_OF_PART
#|mv "$folder/main.sh.$$" "$folder/main.sh"
#|cat >"$folder/rollback.sh.$$" <<'END_OF_PART'
#|saved=/var/lib/frond-update
#|fallback=/var/lib/frond-fallback
#|packaged=/usr/lib/frond/updater
#|passes() {
#|  [ "$(env -u NATS_URL timeout --kill-after 10 120 sh "$1/main.sh" "$2" 2>/dev/null </dev/null)" = ok ]
#|}
#|save_updater() {
#|  [ "$(realpath "$here")" != "$(realpath -m $fallback)" ] || return 0
#|  rm -rf $fallback.new && cp -RL "$here" $fallback.new && sync $fallback.new/* $fallback.new || return
#|  rm -rf $fallback.old
#|  [ ! -e $fallback ] || mv $fallback $fallback.old || return
#|  mv $fallback.new $fallback && sync "${fallback%/*}" && rm -rf $fallback.old
#|}
#|save_package() (
#|  umask 022
#|  rm -rf $saved
#|  mkdir -p $saved/root/DEBIAN || exit
#|  if passes "$here" probe; then touch $saved/probed || exit; fi
#|  cd $saved || exit
#|  dpkg-query --listfiles frond | grep -v /etc/ | while read -r file; do
#|    [ -f "$file" ] || continue
#|    mkdir -p "root${file%/*}" && cp -a "$file" "root$file" || exit
#|  done || exit
#|  dpkg-query --status frond | grep -Ev '^(Status:|Config-Version:|Conffiles:| /)' >root/DEBIAN/control || exit
#|  for script in $(dpkg-query --control-list frond | grep -E '^(pre|post)'); do
#|    dpkg-query --control-show frond "$script" >"root/DEBIAN/$script" || exit
#|    chmod 755 "root/DEBIAN/$script"
#|  done
#|  TMPDIR=$saved dpkg-deb -Zgzip -z1 --build root partial.deb >/dev/null || exit
#|  rm -r root
#|  await_report || printf '%s\n' ${report:+"$report"} "without a monitoring port, the update checks only that the server starts"
#|  links_up >links && unopened_stores >unopened || exit
#|  sync partial.deb links unopened && mv partial.deb frond.deb && sync . ..
#|)
#|prepare_rollback() {
#|  rm -f $saved/failures $saved/linked
#|  [ -e $saved/frond.deb ] || { save_updater && save_package; } || {
#|    echo "the installed package could not be saved in $saved, so nothing was updated"
#|    rm -rf $saved
#|    return 1
#|  }
#|}
#|forget_rollback() {
#|  rm $saved/frond.deb && sync $saved && rm -r $saved
#|}
#|runs_deleted_frond() {
#|  readlink "/proc/$1/exe" | grep -q 'frond.* (deleted)$'
#|}
#|run_installed_server() {
#|  pid=$(unit_value MainPID)
#|  if runs_deleted_frond "$pid"; then
#|    systemctl restart --no-block frond
#|  elif [ "$pid" = 0 ] && systemctl is-enabled --quiet frond; then
#|    systemctl start --no-block frond
#|  fi
#|}
#|is_working() {
#|  ! runs_deleted_frond "$(unit_value MainPID)" || return
#|  if [ -s $saved/links ]; then
#|    read_report && [ "$(links_up)" -gt 0 ] && [ "$(links_up)" -ge "$(cat $saved/links)" ]
#|  else
#|    as_server timeout 30 frond-server --healthcheck -c /etc/frond/server.conf
#|  fi
#|}
#|await_link() {
#|  ups=0
#|  for _ in $(seq 60); do
#|    ups=$((ups + 1))
#|    if is_working 2>/dev/null; then
#|      touch $saved/linked && sync $saved
#|    else
#|      ups=0
#|      [ ! -e $saved/linked ] && echo >>$saved/failures && sync $saved/failures $saved &&
#|        [ "$(wc -l <$saved/failures)" -ge 60 ] && return 1
#|    fi
#|    [ $ups -lt 3 ] || return 0
#|    sleep 5
#|  done
#|  return 1
#|}
#|await_answer() {
#|  for _ in 1 2 3; do
#|    passes "$1" probe && return
#|    sleep 15
#|  done
#|  passes "$1" probe
#|}
#|find_fault() {
#|  if ! passes $packaged check; then
#|    echo "has a broken updater"
#|  elif ! await_link >&2; then
#|    echo "has no link to the hub"
#|  elif [ -s $saved/links ] && [ -s $saved/unopened ] && [ "$(unopened_stores)" -gt "$(cat $saved/unopened)" ]; then
#|    echo "cannot open a spool or command queue"
#|  elif [ -e $saved/probed ] && ! await_answer $packaged; then
#|    echo "does not answer maintenance requests"
#|  fi
#|}
#|finish_installation() {
#|  has_status installed || configure_packages
#|  ! has_status unpacked || repair_packages
#|}
#|roll_back() {
#|  for _ in $(seq 20); do
#|    if dpkg --force-confold --install $saved/frond.deb; then
#|      run_installed_server
#|      forget_rollback
#|      return
#|    fi
#|    if has_status unpacked && [ "$(package_field Version)" = "$1" ]; then break; fi
#|    sleep 30
#|  done
#|  run_installed_server
#|}
#|confirm_update() {
#|  [ -e $saved/frond.deb ] || return 0
#|  previous=$(dpkg-deb --field $saved/frond.deb Version)
#|  finish_installation >&2
#|  current=$(package_field Version)
#|  fault="is only partly installed"
#|  if has_status installed; then
#|    run_installed_server
#|    fault=
#|    [ "$current" = "$previous" ] || fault=$(find_fault)
#|  fi
#|  if [ -n "$fault" ]; then
#|    echo "frond $current $fault: reinstalling $previous"
#|    roll_back "$previous"
#|    return 1
#|  fi
#|  [ "$current" = "$previous" ] || keep_as_base
#|  forget_rollback
#|}
#|with_rollback() {
#|  undone=
#|  case $(package_field db:Status-Status) in
#|  "" | not-installed | config-files) ;;
#|  *) prepare_rollback || return ;;
#|  esac
#|  ("$@")
#|  result=$?
#|  confirm_update && return $result
#|  undone=yes
#|  return 1
#|}
#|END_OF_PART
#|mv "$folder/rollback.sh.$$" "$folder/rollback.sh"
#|cat >"$folder/server.sh.$$" <<'END_OF_PART'
#|unit_value() {
#|  systemctl show --value --property="$1" frond 2>/dev/null
#|}
#|has_private_folder() {
#|  [ "$(readlink /var/lib/frond)" = private/frond ]
#|}
#|find_server_rights() (
#|  [ "$(id -u)" = 0 ] || exit 0
#|  user=$(unit_value User)
#|  if has_private_folder || { [ -z "$user" ] && [ "$(unit_value LoadState)" != loaded ]; }; then
#|    user=$(stat -L -c %u /var/lib/frond 2>/dev/null)
#|  fi
#|  case $user in "" | 0 | root) exit 0 ;; esac
#|  own=$(id -G "$user" 2>/dev/null)
#|  groups=
#|  for name in $(unit_value Group) ${own:-65534} $(unit_value SupplementaryGroups); do
#|    id=$(getent group "$name" | cut -d : -f 3)
#|    case ${id:-$name} in *[!0-9]*) ;; *) groups=${groups:+$groups,}${id:-$name} ;; esac
#|  done
#|  capabilities=
#|  for name in $(unit_value AmbientCapabilities); do
#|    case $name in cap_dac_*) capabilities=${capabilities:+$capabilities,}+${name#cap_} ;; esac
#|  done
#|  env="env -u NATS_CONTEXT -u XDG_CONFIG_HOME HOME=/nonexistent"
#|  if setpriv --help 2>&1 | grep -q -e --reuid; then
#|    echo "$env setpriv --no-new-privs --reuid $user --regid ${groups%%,*} --groups $groups" \
#|      "${capabilities:+--inh-caps=$capabilities --ambient-caps=$capabilities}"
#|  elif chroot --help 2>&1 | grep -q -e --userspec; then
#|    echo "$env chroot --userspec=$user:${groups%%,*} --groups=$groups /"
#|  fi
#|)
#|as_server() {
#|  if [ -n "$server_rights" ] && has_private_folder; then
#|    unshare --mount sh -c '(cd /var/lib/private/frond && mount -t tmpfs -o mode=755 private /var/lib/private &&
#|      mkdir /var/lib/private/frond && mount --no-canonicalize --bind . /var/lib/private/frond) && exec "$@"' \
#|      sh $server_rights "$@"
#|  else
#|    $server_rights "$@"
#|  fi
#|}
#|read_report() {
#|  report=$(as_server timeout 30 frond links --json -c /etc/frond/server.conf 2>&1)
#|  [ -n "$(links_up)" ]
#|}
#|links_up() {
#|  printf '%s\n' "$report" | sed -n 's/^    "up": \([0-9]*\).*/\1/p'
#|}
#|unopened_stores() {
#|  printf '%s\n' "$report" | grep -c '"error": "its folder could not be opened' || true
#|}
#|seconds_since_boot() {
#|  cut -d . -f 1 /proc/uptime
#|}
#|await_report() {
#|  deadline=$(($(seconds_since_boot) + 120))
#|  for _ in $(seq 12); do
#|    read_report && return
#|    case $report in *"has no fixed monitoring port"* | *"or its monitoring URL"*) return 1 ;; esac
#|    [ "$(seconds_since_boot)" -lt $deadline ] || return 1
#|    sleep 10
#|  done
#|  read_report
#|}
#|END_OF_PART
#|mv "$folder/server.sh.$$" "$folder/server.sh"
#|cat >"$folder/update.sh.$$" <<'END_OF_PART'
#|source=/etc/apt/sources.list.d/frond.sources
#|needrestart_exemption=/etc/needrestart/conf.d/frond.conf
#|upgrade_packages() {
#|  discard_damaged_lists
#|  apt_get update || return
#|  download_frond upgrade >/dev/null
#|  apt_get upgrade
#|  code=$?
#|  if [ $code != 0 ] && discard_damaged_packages; then
#|    repair_packages
#|    apt_get upgrade
#|    code=$?
#|  fi
#|  [ -z "$downloads" ] || echo "frond: $downloads"
#|  return $code
#|}
#|repair_and_run() {
#|  ! needs_repair || repair_packages
#|  "$@"
#|}
#|update_system() {
#|  [ -e $needrestart_exemption ] || export NEEDRESTART_SUSPEND=1
#|  old=$(package_field Version)
#|  with_rollback repair_and_run "$@"
#|  code=$?
#|  new=$(package_field Version)
#|  [ "$new" = "$old" ] || [ -n "$undone" ] || echo "frond was updated from $old to $new"
#|  return $code
#|}
#|with_source() {
#|  "$@" -o Dir::Etc::SourceList=$source -o Dir::Etc::SourceParts=- -o APT::Get::List-Cleanup=false \
#|    -o Dir::Cache::pkgcache= -o Dir::Cache::srcpkgcache=
#|}
#|only_frond() {
#|  "$@" install --only-upgrade --no-install-recommends --no-remove -o Dpkg::Use-Pty=false frond
#|}
#|has_room() (
#|  size=$(package_field Installed-Size)
#|  needed=$((${size:-0} * $2))
#|  free=$(free_kibibytes "$1")
#|  [ $((free + $3)) -lt $needed ] || exit 0
#|  echo "not enough disk space: $1 has $((free / 1024)) MiB free, and the update needs $((needed / 1024 + 1)) MiB"
#|  exit 1
#|)
#|update_fits() {
#|  has_room /usr/bin 3 "$1" && has_room "${saved%/*}" 2 "$1"
#|}
#|make_room() {
#|  [ -e "$saved/frond.deb" ] || rm -rf "$saved"
#|  fetched=$(kibibytes_in "$next")
#|  update_fits "$fetched" >/dev/null && return
#|  if update_fits $((fetched + $(kibibytes_in "$base"))) >/dev/null; then rm -f "$base"; fi
#|  update_fits "$fetched"
#|}
#|install_newest() {
#|  if [ ! -e $source ]; then
#|    echo "$source is missing: see \"Update Frond\" in docs/fleets/fleet-recipes.md"
#|    return 1
#|  fi
#|  discard_damaged_lists
#|  with_source apt_get update -o APT::Update::Error-Mode=any || return
#|  offered=$(with_source apt-cache madison frond | awk '$1 == "frond" { print $3; exit }')
#|  if [ -z "$offered" ]; then
#|    echo "the repository has no package frond for $(dpkg --print-architecture)"
#|    return 1
#|  fi
#|  if has_status installed && dpkg --compare-versions "$offered" le "$old"; then
#|    confirm_update
#|    return
#|  fi
#|  make_room || return
#|  ! needs_repair || with_rollback repair_packages || return
#|  only_frond download_frond && quietly only_frond apt_get --download-only || return
#|  with_rollback quietly only_frond apt_get || return
#|  if [ "$(package_field Version)" = "$old" ] && [ "$offered" != "$old" ]; then
#|    echo "apt did not choose $offered: see \"apt-cache policy frond\""
#|    return 1
#|  fi
#|}
#|update_frond() {
#|  export NEEDRESTART_SUSPEND=1
#|  old=$(package_field Version)
#|  if [ -z "$old" ]; then
#|    echo "frond was not installed from its Debian package, so apt cannot update it"
#|    return 1
#|  fi
#|  details=$(
#|    downloads=
#|    install_newest 2>&1
#|    code=$?
#|    printf %s "$downloads"
#|    exit $code
#|  )
#|  code=$?
#|  new=$(package_field Version)
#|  if [ "$new" != "$old" ] && [ $code = 0 ]; then
#|    outcome="frond was updated from $old to $new"
#|  elif [ "$new" != "$old" ]; then
#|    outcome="frond was changed from $old to $new, with errors"
#|  elif [ $code = 0 ]; then
#|    outcome="frond stays at $old: the repository has no newer version"
#|  else
#|    outcome="frond stays at $old: the update failed"
#|  fi
#|  printf %s "$outcome"
#|  [ -z "$details" ] || printf '\n%s' "$details"
#|  return $code
#|}
#|END_OF_PART
#|mv "$folder/update.sh.$$" "$folder/update.sh"
#|echo "$folder/main.sh"
