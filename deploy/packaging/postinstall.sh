#!/bin/sh
# Earlier packages had one configuration file for each program. Where those files exist, drop-ins keep the units
# reading them. To switch to outbox.conf, delete the old files and the drop-ins.
set -eu

config=/etc/outbox-relay
root=${DPKG_ROOT:-}

# keep UNIT PROGRAM ARGUMENTS [SETTING...]
keep() {
	unit=$root/etc/systemd/system/$1 program=$2 arguments=$3
	dropin=$unit.d/00-separate-config.conf
	shift 3
	if [ -f "$unit" ]; then
		# The administrator's copy of the unit has its own command line, which an earlier package may have overridden.
		# A copy that names outbox.conf was made after that, and relies on the drop-in.
		grep -q "^[^#;]*$config/outbox\.conf" "$unit" || rm -f "$dropin"
	elif [ -e "$root$config/$program.conf" ] && [ ! -e "$dropin" ]; then
		mkdir -p "$unit.d"
		printf '%s\n' '[Service]' 'ExecStart=' "ExecStart=/usr/bin/$program -config $config/$program.conf$arguments" "$@" >"$dropin"
	fi
}

password=LoadCredential=database-password:$config/pruner-password
keep outbox-relay.service outbox-relay ''
keep outbox-pruner.service outbox-pruner '' LoadCredential= "$password"
keep outbox-pruner-once.service outbox-pruner ' -once' LoadCredential= "$password"

if [ -d "$root/run/systemd/system" ]; then
	systemctl daemon-reload || true
fi
