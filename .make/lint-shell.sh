#!/usr/bin/env bash
# Runs ShellCheck on every shell script in the repository, found by its name or its first line.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

# These are checked for errors only. Every other script is checked for style too.
errors_only=(
  .make/compile.sh
  .make/release.sh
  docs/contributing/model/lib.sh
  internal/test/deploy/{image,systemd,wheel,workerimage}.sh
  internal/test/release/recording.sh
)

if ! command -v shellcheck >/dev/null; then
  echo "lint-shell: ShellCheck is not installed; install the package shellcheck (CI has 0.9.0, from Debian 12)" >&2
  exit 1
fi

scripts=()
while IFS= read -r -d '' file; do
  [[ -f $file && " ${errors_only[*]} " != *" $file "* ]] || continue
  IFS= read -r -n 80 first <"$file" || true
  if [[ $file == *.sh || $file == *.bash || $first =~ ^#!.*[/\ ](ba|da)?sh($|\ ) ]]; then scripts+=("$file"); fi
done < <(git ls-files -z --cached --others --exclude-standard)

shellcheck --severity=error "${errors_only[@]}"
shellcheck "${scripts[@]}"
echo "shellcheck: $((${#scripts[@]} + ${#errors_only[@]})) scripts"
