#!/bin/sh
# Stops the services when the package is removed, but not when it is upgraded. dpkg passes "remove", and rpm the number
# of versions that remain.
set -eu

case ${1:-} in
remove | 0) ;;
*) exit 0 ;;
esac

if [ -d "${DPKG_ROOT:-}/run/systemd/system" ]; then
	systemctl disable outbox-pruner-once.timer outbox-pruner.service outbox-relay.service || true
	systemctl stop outbox-pruner-once.timer outbox-pruner-once.service outbox-pruner.service outbox-relay.service || true
fi
echo "outbox-relay: its replication slot remains and retains WAL. Drop the slot unless another relay uses it."
