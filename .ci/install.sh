#!/usr/bin/env bash
# install.sh PACKAGE... installs Debian packages that are not there.
set -euo pipefail

missing=()
for package in "$@"; do
  # Node may come from elsewhere than Debian, whose packages conflict with it.
  if [[ $package == npm ]] && command -v npm >/dev/null; then continue; fi
  if [[ $(dpkg-query --show --showformat '${db:Status-Status}' "$package" 2>/dev/null) != installed ]]; then missing+=("$package"); fi
done
if ((${#missing[@]} == 0)); then exit; fi
export DEBIAN_FRONTEND=noninteractive RUNLEVEL=1 # with this level no service of a package is started
apt-get -q update
apt-get -q install -y --no-install-recommends "${missing[@]}"
