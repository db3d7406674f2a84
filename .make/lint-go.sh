#!/usr/bin/env bash
# lint-go.sh GOLANGCI-LINT lints every Go file of every module in the repository.
#
# The linter sees one build at a time. Each build below is linted in the packages where it has a file that no earlier
# build had. A file that is in none of them is an error, so a new build tag cannot go unnoticed.
set -euo pipefail
linter=$1 go=${GO:-go}
cd "$(dirname "${BASH_SOURCE[0]}")/.."
export LC_ALL=C

tags=$(sed -n 's/^ *build-tags: \[\(.*\)\]$/\1/p' .golangci.yml | tr -d ' ')
builds=("linux $tags" "linux $tags,nextlevel" "darwin $tags" "windows $tags")
# For systems without flock. Its package compiles for none of the builds that have it.
unbuilt=./internal/app/datadir/lock_other.go

# sources prints the Go files of the module in the working directory.
sources() {
  find . -mindepth 1 -type d \( -name .git -o -name bin -o -name testdata -o -name gen-go -o -exec test -e '{}/go.mod' \; \) \
    -prune -o -name '*.go' ! -path "$unbuilt" -print | sort
}

# directories prints the directories of the files on standard input.
directories() { sed 's|/[^/]*$||' | sort -u; }

# compiled OS TAGS FILES prints those of the files that are part of that build.
compiled() {
  # shellcheck disable=SC2016 # the variables of a Go template
  local format='{{$dir := .Dir}}{{range .IgnoredGoFiles}}{{$dir}}/{{.}}{{"\n"}}{{end}}' ignored
  ignored=$(directories <<<"$3" | GOOS=$1 xargs "$go" list -e -find -tags "$2" -f "$format") || return
  comm -23 <(echo "$3") <(sort <<<"${ignored//"$PWD"/.}")
}

failed=0
for module in $(find . -path ./bin -prune -o -name go.mod -print | directories); do
  pushd "$module" >/dev/null
  left=$(sources)
  for build in "${builds[@]}"; do
    [[ -n $left ]] || break
    os=${build% *} tests=true
    [[ $os != windows ]] || tests=false # the tests need Unix
    files=$(compiled "$os" "${build#* }" "$left")
    [[ -n $files ]] || continue
    echo "golangci-lint: $(wc -l <<<"$files") files in $module for $build"
    directories <<<"$files" | GOOS=$os xargs "$linter" run --tests="$tests" --build-tags "${build#* }" || failed=1
    left=$(comm -23 <(echo "$left") <(echo "$files"))
  done
  if [[ -n $left ]]; then
    printf 'No linted build has these files of %s. Add their tag to build-tags in .golangci.yml, or a build to %s:\n%s\n' \
      "$module" "$0" "$left" >&2
    failed=1
  fi
  popd >/dev/null
done
exit "$failed"
