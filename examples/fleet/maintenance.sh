#!/bin/sh
# Answers the requests on commands.NAME.maintenance.*, for frond-maintenance@.service. The subject's last
# token selects a fixed command. The output is the answer, and an exit code other than 0 fails the request.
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
  # Replace this with your own update.
  export DEBIAN_FRONTEND=noninteractive
  apt-get -qq update && apt-get -qq -o Dpkg::Options::=--force-confold upgrade
  ;;
*)
  echo "use maintenance.report, maintenance.reboot or maintenance.update"
  exit 2
  ;;
esac
