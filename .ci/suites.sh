# shellcheck shell=bash
# Reads and runs the table in .ci/suites. To run, source .ci/steps.sh too.
ci=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
readonly ci

# choose_suites PARTS REGEXP fills `suites` with the rows of those parts whose name or command matches.
choose_suites() {
  local part name minutes packages command
  suites=()
  while read -r name minutes packages command; do
    if [[ $name == '['* ]]; then
      part=${name//[][]/}
    elif [[ -n $name && $name != '#'* && $1 == *"$part"* && ($name =~ $2 || $command =~ $2) ]]; then
      suites+=("$part $name $minutes $packages $command")
    fi
  done <"$ci/suites"
  if ((${#suites[@]} == 0)); then
    echo "no suite of the $1 matches '$2'; .ci/suites lists them" >&2
    exit 1
  fi
}

# run_suites runs the chosen ones in turn. They test what is shipped, so they get the Go of releases.
run_suites() {
  local row part name minutes packages command
  for row in "${suites[@]}"; do
    read -r part name minutes packages command <<<"$row"
    if [[ $packages != - ]]; then command="bash .ci/install.sh ${packages//,/ } && $command"; fi
    if [[ $part == verdict ]]; then command="export SEED=1; $command"; fi
    GOTOOLCHAIN=$(<"$ci/release-go.txt") step "$name" "$minutes" "$command"
  done
}
