#!/usr/bin/env bash
# python.sh FOLDER makes a virtual environment with the pinned pylance, unless the folder has that.
set -euo pipefail

version=$(cat internal/job/readers/pylance.txt)
pylance="pylance[numpy]==$version"
if [[ -e $1/pylance ]] && compgen -G "$1/lib/python*/site-packages/pylance-$version.dist-info" >/dev/null; then exit; fi
if ! python3 -c 'import ensurepip, sys, venv; sys.exit(sys.version_info < (3, 10))' 2>/dev/null; then
  echo "Python 3.10 or newer is missing, or its venv. Install it, and start again:" >&2
  if command -v apt-get >/dev/null; then
    echo "  sudo apt-get install python3 python3-venv" >&2
  elif command -v brew >/dev/null; then
    echo "  brew install python3" >&2
  else
    echo "  sudo dnf install python3" >&2
  fi
  exit 1
fi
echo "Installing $pylance, which builds the indexes, into ${1#"$PWD"/} (about 100 MB, once)"
python3 -m venv --clear "$1"
"$1/bin/python3" -m pip install --quiet --disable-pip-version-check "$pylance"
touch "$1/pylance"
