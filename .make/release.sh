#!/usr/bin/env bash
# release.sh build OUT      makes the release archives of this checkout in OUT, with SHA256SUMS
# release.sh sbom OUT       adds what each program is made of, in CycloneDX's JSON, to the archives in OUT
# release.sh wheel OUT      makes Python wheels with the program lancemaster in OUT; PYTHON has hatchling
# release.sh check OUT      checks the archives in OUT: sums, contents, owners, the programs of this machine
# release.sh reproducible   builds for this machine twice, in clones in two folders, and compares
#
# Equal sources make equal archives: times are the commit's (or SOURCE_DATE_EPOCH), owners 0, the order
# sorted, and paths of this machine are in no program.
set -euo pipefail

cd "$(dirname "${BASH_SOURCE[0]}")/.."
GO=${GO:-go}
export LC_ALL=C TZ=UTC
umask 022
work=$(mktemp -d)
trap 'chmod -R u+w "$work"; rm -rf "$work"' EXIT
export CGO_ENABLED=0 # also for the tools: one build of each package is enough
read -ra targets <<<"${RELEASE_TARGETS:-linux-amd64 linux-arm64 darwin-arm64}"
readonly targets

version() { MAKEFLAGS='' make --silent version; }

epoch() { echo "${SOURCE_DATE_EPOCH:-$(git log -1 --format=%ct)}"; }

# programs TARGET DIR PACKAGE... builds for a target, as in linux-amd64.
programs() {
  local target=$1 dir=$2 vcs=-buildvcs=false
  shift 2
  if [[ $(git rev-parse --show-toplevel 2>/dev/null) == "$PWD" ]]; then vcs=-buildvcs=true; fi
  GOOS=${target%-*} GOARCH=${target#*-} "$GO" build -trimpath "$vcs" -ldflags '-s -w' -o "$dir/" "$@"
}

build() {
  local out=$1 version epoch target name tree
  version=$(version)
  epoch=$(epoch)
  rm -rf "$out"
  mkdir -p "$out"
  out=$(cd "$out" && pwd)
  SOURCE_DATE_EPOCH=$epoch "$GO" run -trimpath ./.make/reference "$out/reference"
  for target in "${targets[@]}"; do
    name=lancemaster-$version-$target
    tree=$out/$name
    mkdir -p "$tree/bin" "$tree/share/man"
    programs "$target" "$tree/bin" ./cmd/lancemaster ./cmd/lanceworker-stub
    cp LICENSE README.md CHANGELOG.md "$tree/"
    cp internal/web/assets/uplot-*/LICENSE "$tree/LICENSE.uPlot"
    cp -r docs deploy idl "$tree/"
    cp -r "$out/reference/man1" "$tree/share/man/man1"
    cp -r "$out/reference/completions" "$tree/share/completions"
    tar -c -C "$out" --format=ustar --sort=name --mtime="@$epoch" --owner=0 --group=0 --numeric-owner \
      --mode='u=rwX,go=rX' "$name" | gzip -n -9 >"$out/$name.tar.gz"
    rm -r "$tree"
  done
  rm -r "$out/reference"
  sums "$out"
}

wheel() {
  local target
  for target in "${targets[@]}"; do
    SOURCE_DATE_EPOCH=$(epoch) GO=$GO GOOS=${target%-*} GOARCH=${target#*-} \
      "${PYTHON:-python3}" -m hatchling build -t wheel -d "$1"
  done
}

sums() { (cd "$1" && sha256sum -- *.tar.gz $(ls -- *.cdx.json 2>/dev/null) >SHA256SUMS); }

# The parts are read out of the programs themselves, so that the list is of what was linked.
sbom() {
  local out=$1 archive program
  for archive in "$out"/*.tar.gz; do
    tar -x -z -C "$work" -f "$archive"
    for program in "$work"/*/bin/*; do
      bin/tools/cyclonedx-gomod bin -json -noserial -notimestamp -output "$out/$(basename "$archive" .tar.gz)-$(basename "$program").cdx.json" -version "$(version)" "$program" >/dev/null 2>&1 || {
        echo "release: cyclonedx-gomod failed for $program" >&2
        return 1
      }
    done
    rm -rf "${work:?}"/*
  done
  sums "$out"
}

check() {
  local out=$1 target name list version path program
  version=$(version)
  (cd "$out" && sha256sum --check --quiet SHA256SUMS)
  for target in "${targets[@]}"; do
    name=lancemaster-$version-$target
    list=$(tar -t -z -f "$out/$name.tar.gz")
    for path in bin/lancemaster bin/lanceworker-stub LICENSE README.md CHANGELOG.md docs/quick-start.md docs/reference/cli/README.md \
      deploy/systemd/lancemaster.service share/man/man1/lancemaster.1 share/man/man1/lanceworker-stub.1 \
      share/completions/lancemaster.bash share/completions/_lancemaster share/completions/lancemaster.fish; do
      grep -qxF "$name/$path" <<<"$list" || { echo "release: $name.tar.gz lacks $path" >&2; return 1; }
    done
    if tar -t -v -z --numeric-owner -f "$out/$name.tar.gz" | awk '{ print $2 }' | grep -qvxF 0/0; then
      echo "release: $name.tar.gz has files that do not belong to 0/0" >&2
      return 1
    fi
    tar -x -z -C "$work" -f "$out/$name.tar.gz"
    if grep -qF "$PWD" "$work/$name/bin/lancemaster"; then
      echo "release: a path of this machine is in $name's lancemaster" >&2
      return 1
    fi
    for program in lancemaster lanceworker-stub; do
      if [[ $("$GO" version "$work/$name/bin/$program") != *": $(<.ci/release-go.txt)" ]]; then
        echo "release: $name's $program was not built with $(<.ci/release-go.txt); build it with make release" >&2
        return 1
      fi
      # A static program names no loader.
      if LC_ALL=C grep -qaF /ld-linux "$work/$name/bin/$program"; then
        echo "release: $name's $program is not static" >&2
        return 1
      fi
    done
    if [[ $("$GO" env GOHOSTOS)-$("$GO" env GOHOSTARCH) == "$target" ]]; then
      "$work/$name/bin/lancemaster" version | grep -F "$version"
    fi
  done
  if ls "$out"/*.cdx.json >/dev/null 2>&1; then
    for path in "$out"/*.cdx.json; do
      grep -q '"bomFormat": "CycloneDX"' "$path" && grep -q 'pkg:golang/go.etcd.io\|pkg:golang/github.com/apache/thrift' "$path" || {
        echo "release: $path is no list of parts" >&2
        return 1
      }
    done
  fi
  echo "release: $(cd "$out" && ls | wc -l) files in $out are sound"
}

reproducible() {
  local root=$PWD
  if [[ -n $(git status --porcelain) ]]; then
    echo "release: there are uncommitted changes; the last commit is built, without them"
  fi
  local n target
  target=$("$GO" env GOHOSTOS)-$("$GO" env GOHOSTARCH)
  for n in one two/deeper; do
    mkdir -p "$work/$n"
    git clone -q --no-hardlinks "$root" "$work/$n/lancemaster"
    # The second build has a cache of its own, so that it does not get the first one's results.
    if [[ $n != one ]]; then export GOCACHE=$work/cache; fi
    (cd "$work/$n/lancemaster" && RELEASE_TARGETS="${RELEASE_TARGETS:-$target}" bash .make/release.sh build dist)
  done
  if ! diff "$work/one/lancemaster/dist/SHA256SUMS" "$work/two/deeper/lancemaster/dist/SHA256SUMS"; then
    echo "release: two builds of the same commit differ" >&2
    return 1
  fi
  cat "$work/one/lancemaster/dist/SHA256SUMS"
  echo "release: two builds in different folders are the same, byte for byte"
}

case ${1:-} in
  build | wheel | sbom | check) [[ -n ${2:-} ]] && "$1" "$2" ;;
  reproducible) reproducible ;;
  *) echo "usage: release.sh build|wheel|sbom|check OUT, or release.sh reproducible" >&2; exit 2 ;;
esac
