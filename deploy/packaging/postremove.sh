#!/bin/sh
# Deletes the drop-ins of postinstall.sh once the configuration is gone too: after dpkg's purge, or rpm's last version.
set -eu

root=${DPKG_ROOT:-}

case ${1:-} in
purge | 0)
	for unit in outbox-relay outbox-pruner outbox-pruner-once; do
		rm -f "$root/etc/systemd/system/$unit.service.d/00-separate-config.conf"
		rmdir "$root/etc/systemd/system/$unit.service.d" 2>/dev/null || true
	done
	;;
esac

if [ -d "$root/run/systemd/system" ]; then
	systemctl daemon-reload || true
fi
