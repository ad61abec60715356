# Asks the device's server, with the rights of its user. That user owns device.conf, which can include
# any file, and an error in the configuration quotes it. Root therefore never reads the configuration.

unit_value() {
  systemctl show --value --property="$1" frond 2>/dev/null
}

# Prints the command that starts a program with the unit's user and groups, or nothing if no change is needed.
find_server_rights() (
  [ "$(id -u)" = 0 ] || exit 0
  user=$(unit_value User)
  # If the server has another unit, or systemd does not answer, its folder still shows the user.
  [ -n "$user" ] || user=$(stat -L -c %u /var/lib/frond 2>/dev/null)
  case $user in "" | 0 | root) exit 0 ;; esac
  own=$(id -G "$user" 2>/dev/null)
  groups=
  for name in $(unit_value Group) ${own:-65534} $(unit_value SupplementaryGroups); do
    id=$(getent group "$name" | cut -d : -f 3)
    groups=${groups:+$groups,}${id:-$name}
  done
  capabilities=
  for name in $(unit_value AmbientCapabilities); do
    case $name in cap_dac_*) capabilities=${capabilities:+$capabilities,}+${name#cap_} ;; esac
  done
  # The user cannot read root's contexts.
  echo "env -u NATS_CONTEXT -u XDG_CONFIG_HOME HOME=/nonexistent setpriv --no-new-privs" \
    "--reuid $user --regid ${groups%%,*} --groups $groups" \
    "${capabilities:+--inh-caps=$capabilities --ambient-caps=$capabilities}"
)

# main.sh sets $server_rights.
as_server() {
  $server_rights "$@"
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
    case $report in *"has no fixed monitoring port"*) return 1 ;; esac
    [ "$(seconds_since_boot)" -lt $deadline ] || return 1
    sleep 10
  done
  read_report
}
