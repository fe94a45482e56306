#!/usr/bin/env bash
# Prints the version of this checkout. The Helm chart holds the number. Only a clean checkout of
# the matching tag gets it unchanged; any other build is X.Y.Z-dev+gCOMMIT.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."

version=$(sed -n 's/^appVersion: //p' deploy/helm/outbox-relay/Chart.yaml)
if [ "$(git describe --tags --exact-match --dirty 2>/dev/null)" = "v$version" ]; then
	echo "$version"
elif commit=$(git describe --always --exclude '*' --dirty=.dirty 2>/dev/null); then
	echo "${version%-dev}-dev+g$commit"
else
	echo "${version%-dev}-dev"
fi
