# Receives the office's requests with `frond reply`, which starts the owner's file for each.

# Runs `frond` as a client of the device's own server, in place of this shell.
exec_client() {
  # A device from `frond fleet issue` has no local certificate. The example's device.conf has one.
  if grep -q '^[^#]*local\.pem' /etc/frond/*.conf; then
    exec frond --no-context --server "${NATS_URL:-tls://localhost:4111}" --tlsca /etc/frond/local.pem "$@"
  fi
  exec frond --no-context --server "${NATS_URL:-nats://127.0.0.1:4222}" "$@"
}

# Answers the subject $1 with the script $2. `env -u` removes the payload, so that it never reaches a shell.
serve() {
  exec_client reply "$1" --command "env -u NATS_REQUEST_BODY -u NATS_URL sh $2"
}

subject_of() {
  if as_server grep -Eiqs '^[^#]*strip_prefix[ :=]+(true|yes|on)' /etc/frond/*.conf /var/lib/frond/config/*.conf; then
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
    runs_deleted_frond $$ && ! pgrep -P $$ || idle=0
    [ $idle -le 3 ] || kill -INT $$
  done
}

listen() {
  # `frond reply` exits if the server's port is not open yet.
  while [ "$(systemctl is-active frond 2>/dev/null)" = activating ]; do sleep 1; done
  subject=$(subject_of "$1")
  (watch_subject "$1" &) >/dev/null 2>&1
  (watch_executable &) >/dev/null 2>&1
  serve "$subject" "${FROND_MAINTENANCE_SCRIPT:-$0}"
}

# Succeeds if a second listener, on a private subject, answers an unknown job with the script $1.
probe_listener() (
  exec >/dev/null 2>&1
  subject=_INBOX.frond-updater-$$.probe
  serve "$subject" "$1" &
  listener=$!
  trap 'kill $listener' EXIT
  for _ in $(seq 10); do
    exec_client request --timeout 10s "$subject" probe | grep -q '^use maintenance' && exit
    kill -0 $listener || break
    sleep 1
  done
  exit 1
)
