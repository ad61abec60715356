# Asks the device's server, with the rights of its user. That user owns device.conf, which can include
# any file, and an error in the configuration quotes it. Root therefore never reads the configuration.

unit_value() {
  systemctl show --value --property="$1" frond 2>/dev/null
}

# With DynamicUser, systemd moves the server's folder below one that only root can enter.
has_private_folder() {
  [ "$(readlink /var/lib/frond)" = private/frond ]
}

# Prints the command that starts a program with the unit's user and groups.
# It prints nothing if the server runs as root, or if the system has no such command.
find_server_rights() (
  [ "$(id -u)" = 0 ] || exit 0
  user=$(unit_value User)
  # The folder shows the user if that is dynamic, if the server has another unit, or if systemd does not answer.
  if has_private_folder || { [ -z "$user" ] && [ "$(unit_value LoadState)" != loaded ]; }; then
    user=$(stat -L -c %u /var/lib/frond 2>/dev/null)
  fi
  case $user in "" | 0 | root) exit 0 ;; esac
  own=$(id -G "$user" 2>/dev/null)
  groups=
  for name in $(unit_value Group) ${own:-65534} $(unit_value SupplementaryGroups); do
    id=$(getent group "$name" | cut -d : -f 3)
    # A dynamic group has no number while the server is stopped.
    case ${id:-$name} in *[!0-9]*) ;; *) groups=${groups:+$groups,}${id:-$name} ;; esac
  done
  capabilities=
  for name in $(unit_value AmbientCapabilities); do
    case $name in cap_dac_*) capabilities=${capabilities:+$capabilities,}+${name#cap_} ;; esac
  done
  # The user cannot read root's contexts.
  env="env -u NATS_CONTEXT -u XDG_CONFIG_HOME HOME=/nonexistent"
  # BusyBox has both commands, but without these flags.
  if setpriv --help 2>&1 | grep -q -e --reuid; then
    echo "$env setpriv --no-new-privs --reuid $user --regid ${groups%%,*} --groups $groups" \
      "${capabilities:+--inh-caps=$capabilities --ambient-caps=$capabilities}"
  elif chroot --help 2>&1 | grep -q -e --userspec; then
    echo "$env chroot --userspec=$user:${groups%%,*} --groups=$groups /"
  fi
)

# main.sh sets $server_rights.
as_server() {
  # shellcheck disable=SC2086 # It is a command with arguments.
  if [ -n "$server_rights" ] && has_private_folder; then
    # Like the server, the program gets mounts of its own, in which it can reach only that private folder.
    unshare --mount sh -c '(cd /var/lib/private/frond && mount -t tmpfs -o mode=755 private /var/lib/private &&
      mkdir /var/lib/private/frond && mount --no-canonicalize --bind . /var/lib/private/frond) && exec "$@"' \
      sh $server_rights "$@"
  else
    $server_rights "$@"
  fi
}

# Sets $report to the server's report of its links, or to an error. Fails without a report.
read_report() {
  report=$(as_server timeout 30 frond links --json -c /etc/frond/server.conf 2>&1)
  [ -n "$(links_up)" ]
}

# Prints how many remotes are connected in $report.
links_up() {
  printf '%s\n' "$report" | sed -n 's/^    "up": \([0-9]*\).*/\1/p'
}

# Prints how many spools and command queues in $report could not be opened. The server starts and links without them.
unopened_stores() {
  printf '%s\n' "$report" | grep -c '"error": "its folder could not be opened' || true
}

# Unlike the date, this does not jump when the device sets its clock.
seconds_since_boot() {
  cut -d . -f 1 /proc/uptime
}

# A busy device can miss an answer, so this asks for about two minutes if the configuration has a monitoring port.
await_report() {
  deadline=$(($(seconds_since_boot) + 120))
  for _ in $(seq 12); do
    read_report && return
    # With a login in its environment and no port, `frond links` tries the system account, and then advises a URL.
    case $report in *"has no fixed monitoring port"* | *"or its monitoring URL"*) return 1 ;; esac
    [ "$(seconds_since_boot)" -lt $deadline ] || return 1
    sleep 10
  done
  read_report
}
