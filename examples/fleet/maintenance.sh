#!/bin/sh
# Answers the office's requests on maintenance.*, for frond-maintenance@.service. The subject's last
# token selects a fixed command. The output is the answer, and an exit code other than 0 fails the request.
# This file is for your own jobs. Frond's package has the others, and each update replaces those.

# The previous version's updater runs until an update is confirmed, and whenever the package has no working one.
updater=/usr/lib/frond/updater/main.sh
fallback=/var/lib/frond-fallback/main.sh
if [ -e $fallback ]; then
  if [ -e /var/lib/frond-update/frond.deb ] || [ "$(timeout 60 sh $updater check 2>/dev/null)" != ok ]; then
    updater=$fallback
  fi
elif [ ! -e $updater ]; then
  echo "this Frond has no updater: see \"Devices without the packaged updater\" in docs/updates.md" >&2
fi
export FROND_MAINTENANCE_SCRIPT="$0"

case "${NATS_REQUEST_SUBJECT##*.}" in
# A job of your own:
#   restart-app) systemctl restart my-app ;;
# Your own system update, with Frond's rollback around it:
#   update) exec sh $updater update /usr/local/sbin/my-update ;;
*) exec sh $updater "$@" ;;
esac
