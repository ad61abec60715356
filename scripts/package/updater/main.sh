#!/bin/sh
# The maintenance jobs of a device. The owner's maintenance.sh starts this file.
#
#     main.sh                  runs the job that the last token of NATS_REQUEST_SUBJECT names
#     main.sh update COMMAND…  runs the job `update` with the owner's command
#     main.sh listen NAME      finishes an interrupted update, and then answers requests
#     main.sh check            prints "ok" if all parts load
#     main.sh probe            prints "ok" if a listener of this version answers a request
#
# Owners' files and earlier updaters use these forms, so every later version must keep them.
# All parts are read here, because an update replaces the files while the job runs.
here=$(dirname "$0")
. "$here/apt.sh"
. "$here/download.sh"
. "$here/listener.sh"
. "$here/rollback.sh"
. "$here/server.sh"
. "$here/update.sh"
[ "${1-}" = check ] || server_rights=$(find_server_rights)

run_job() {
  case "${NATS_REQUEST_SUBJECT##*.}" in
  report)
    # Both commands exit with 1 if they find a fault, which is what the report is for.
    echo "== frond links"
    as_server frond links -c /etc/frond/server.conf
    echo "== frond doctor"
    as_server frond doctor -q -c /etc/frond/server.conf
    echo "== log"
    journalctl --unit frond --lines 40 --no-pager --no-hostname
    ;;
  reboot)
    # The delay lets the device store the answer first.
    shutdown -r +1
    ;;
  update) update_system upgrade_packages ;;
  update-frond) update_frond ;;
  *)
    echo "use maintenance.report, maintenance.reboot, maintenance.update or maintenance.update-frond"
    return 2
    ;;
  esac
}

case ${1-} in
"") run_job 2>&1 ;;
update)
  shift
  update_system "$@" 2>&1
  ;;
listen)
  # A power cut may have interrupted an update.
  confirm_update >&2
  listen "$2"
  ;;
check)
  for name in repair_packages download_frond listen confirm_update await_report update_frond; do
    [ "$(command -v $name)" = $name ] || exit 1
  done
  echo ok
  ;;
probe) probe_listener "$0" && echo ok ;;
*)
  echo "unknown argument \"$1\": use update, listen, check or probe" >&2
  exit 2
  ;;
esac
