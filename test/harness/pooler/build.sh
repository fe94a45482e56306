#!/usr/bin/env bash
# Builds a PgBouncer that supports replication into the current directory. The source comes
# from Debian 13, through the machine's Debian mirror; the system's apt state is not changed.
# Needs gcc, make, pkg-config and libevent-dev. Usage: build.sh VERSION SHA256
set -euo pipefail
version=$1 checksum=$2

mkdir -p work/lists/partial work/empty
cd work
# shellcheck disable=SC2016 # apt expands the variable
mirror=$(apt-get indextargets --no-release-info --format '$(REPO_URI)' | grep '/debian/$' | sed -n 1p)
echo "deb-src $mirror trixie main" >sources.list
apt=(apt-get -q -o "Dir::Etc::SourceList=$PWD/sources.list" -o "Dir::Etc::SourceParts=$PWD/empty"
	-o "Dir::State::Lists=$PWD/lists" -o "Dir::Cache=$PWD")
"${apt[@]}" update
"${apt[@]}" source --download-only pgbouncer

archive=pgbouncer_$version.orig.tar.gz
echo "$checksum  $archive" | sha256sum --check
tar -xf "$archive" --strip-components 1
./configure --without-openssl --without-cares CFLAGS=-O0
make pgbouncer
mv pgbouncer ..
cd ..
rm -r work
