#!/usr/bin/env bash
# wheel.sh DIST installs lancemaster outside of the checkout in each way that the README names, and builds an index with it:
# the newest wheel for this machine in DIST, pip install ., pip install git+file://..., and go install.
set -euo pipefail
dist=$(cd "$1" && pwd)
checkout=$(cd "$(dirname "${BASH_SOURCE[0]}")/../../.." && pwd)
go=$(command -v "${GO:-go}")
work=$(mktemp -d)
trap 'chmod -R u+w "$work"; rm -rf "$work"' EXIT
cd "$work"
version=$(MAKEFLAGS='' make --silent -C "$checkout" version)
unset LANCEMASTER_PYTHON LANCEMASTER_ADDR

pip() { "$1/bin/pip" install --quiet --disable-pip-version-check "${@:2}"; }

# user FOLDER COMMAND... runs a command as a user does who has only that folder in PATH.
user() { PATH=$work/$1:/usr/bin:/bin XDG_CACHE_HOME=$work/cache "${@:2}"; }

# indexes FOLDER checks the version of the program in that folder, and has it build an index on a new table.
# It is a full-text index, since a rule builds no scalar one for so old a Lance.
indexes() {
  local tables
  user "$1" lancemaster version | grep -F "lancemaster $version ("
  tables=$(mktemp -d -p .)
  old/bin/python3 -c 'import lance, pyarrow, sys; lance.write_dataset(pyarrow.table({"text": [f"word{i}" for i in range(1000)]}), sys.argv[1])' "$tables/t.lance"
  user "$1" lancemaster run "$tables" --index text:fts 2>&1 | tee said
  old/bin/python3 -c 'import lance, sys; assert lance.dataset(sys.argv[1]).list_indices()' "$tables/t.lance"
}

case $(uname -sm) in
  'Linux x86_64') wheels=("$dist"/*-manylinux*_x86_64.whl) ;;
  'Linux aarch64') wheels=("$dist"/*-manylinux*_aarch64.whl) ;;
  *) wheels=("$dist"/*-macosx*_arm64.whl) ;;
esac
wheel=$(ls -t "${wheels[@]}" | head -n 1)
[[ $wheel == */lancemaster-${version/-dev/.dev0}-* ]]
echo "== $(basename "$wheel") in an empty environment, and its module"
python3 -m venv wheel
pip wheel "$wheel" pytest
user wheel/bin python3 -m pytest -q -p no:cacheprovider --import-mode=importlib "$checkout/deploy/pip/tests"
[[ -z $(compgen -G 'cache/lancemaster/python-*' || true) ]] # it has brought its pylance

git init --quiet source
git -C "$checkout" ls-files -z --cached --others --exclude-standard | tar -c -C "$checkout" --null --ignore-failed-read -T - | tar -x -C source
git -C source add --all
git -C source -c user.name=test -c user.email=test@localhost commit --quiet --message 'the working tree'

echo "== pip install . beside an application on an older pylance"
python3 -m venv old
pip old pylance==4.0.1
(cd source && GO=$go pip ../old .)
indexes old/bin
grep -q 'private' said
grep -qx pylance==4.0.1 <<<"$(old/bin/pip freeze)"

echo "== pip install git+file://"
python3 -m venv git
GO=$go pip git --no-deps "git+file://$work/source"
indexes git/bin
git/bin/python3 -m lancemaster version | grep "$(git -C source rev-parse --short HEAD)"

echo "== go install"
GOBIN=$work/go "$go" -C source install -trimpath ./cmd/lancemaster
indexes go
