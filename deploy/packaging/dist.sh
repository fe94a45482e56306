#!/usr/bin/env bash
# Builds the release archives, Linux packages and checksums. Run it with `make dist`.
#
#   PLATFORMS  GOOS/GOARCH pairs; Windows archives need zip
#   PACKAGES   Linux package formats; empty for none
#   DIST       output directory
set -euo pipefail
umask 022
cd "$(dirname "${BASH_SOURCE[0]}")/../.."

: "${GO:=go}" "${PLATFORMS:=linux/amd64 linux/arm64}" "${PACKAGES=deb rpm}" "${DIST:=dist}"
: "${VERSION:=$(bash deploy/packaging/version.sh)}"
nfpm=github.com/goreleaser/nfpm/v2/cmd/nfpm@v2.48.0

mkdir -p "$DIST"
DIST=$(cd "$DIST" && pwd)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir -p "$work/out" "$work/common/man" "$work/common/completions"

# top OS ARCH prints the name of an archive and of its top directory.
top() { echo "outbox-relay_${VERSION}_$1_$2"; }

# build OS ARCH compiles both programs into that directory.
build() {
	CGO_ENABLED=0 GOOS=$1 GOARCH=$2 "$GO" build -trimpath -ldflags "-s -w -X main.version=$VERSION" \
		-o "$work/$(top "$1" "$2")/" ./cmd/outbox-relay ./cmd/outbox-pruner
}

# The programs print their own man pages and completions, so they are first built for this machine.
host_os=$("$GO" env GOHOSTOS) host_arch=$("$GO" env GOHOSTARCH)
build "$host_os" "$host_arch"
for name in outbox-relay outbox-pruner; do
	program=$work/$(top "$host_os" "$host_arch")/$name
	"$program" -print-man | gzip -9n >"$work/common/man/$name.8.gz"
	"$program" -completion bash >"$work/common/completions/$name.bash"
	"$program" -completion zsh >"$work/common/completions/_$name"
	"$program" -completion fish >"$work/common/completions/$name.fish"
done
cp -R LICENSE ./*.md docs deploy "$work/common"

if [ -n "$PACKAGES" ]; then
	GOBIN=$work "$GO" install "$nfpm"
fi

for platform in $PLATFORMS; do
	os=${platform%/*} arch=${platform#*/}
	name=$(top "$os" "$arch")
	[ -d "$work/$name" ] || build "$os" "$arch"
	GO=$GO GOOS=$os GOARCH=$arch bash deploy/packaging/licenses.sh "$work/$name/licenses"
	(
		cd "$work"
		cp -R common/. "$name"
		archive=$work/out/$name
		if [ "$os" = windows ]; then
			zip -qr "$archive.zip" "$name"
		else
			tar --owner=0 --group=0 -czf "$archive.tar.gz" "$name"
		fi
		cd "$name"
		if [ "$os" = linux ]; then
			for format in $PACKAGES; do
				VERSION=$VERSION ARCH=$arch "$work/nfpm" package --config deploy/packaging/nfpm.yaml \
					--packager "$format" --target "$archive.$format" >/dev/null
			done
		fi
	)
done

cd "$work/out"
checksum=(sha256sum)
command -v sha256sum >/dev/null || checksum=(shasum -a 256)
"${checksum[@]}" outbox-relay_* | tee SHA256SUMS
mv -- * "$DIST"
