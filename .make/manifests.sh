#!/usr/bin/env bash
# manifests.sh write VERSION   generates deploy/kubernetes from the Helm chart, and sets the chart's version
# manifests.sh check VERSION   fails if that would change a file
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
mode=$1
version=$2
chart=deploy/helm/lancemaster
work=$(mktemp -d)
trap 'rm -r "$work"' EXIT

# keep FILE writes or checks a file, whose content is in $work/new.
keep() {
  if [[ $mode == write ]]; then
    cp "$work/new" "$1"
  elif ! diff -u "$1" "$work/new"; then
    echo "$1 is stale; run: make manifests" >&2
    exit 1
  fi
}

# manifest FILE TEMPLATES TITLE [FLAG...] renders one folder of templates.
manifest() {
  # Helm warns of each symbolic link, so its messages are shown only after a failure.
  helm template lancemaster "$chart" --show-only "templates/$2/*" "${@:4}" >"$work/rendered" 2>"$work/log" || {
    cat "$work/log" >&2
    exit 1
  }
  {
    echo "# $3"
    echo "# docs/reference/kubernetes.md has the Secrets to create first, and what to do before an upgrade."
    echo "# Generated from $chart by make manifests. Edit the chart, or a copy of this file."
    # Without a namespace, kubectl -n chooses it.
    sed -e '/^# Source: /d' -e '/^  namespace: /d' -e '/^$/d' "$work/rendered"
  } >"$work/new"
  keep "deploy/kubernetes/$1"
}

sed -E "s/^(version|appVersion): .*/\1: $version/" "$chart/Chart.yaml" >"$work/new"
keep "$chart/Chart.yaml"
manifest lancemaster.yaml master 'Three masters with TLS.'
manifest worker.yaml worker 'Workers with an autoscaler, beside the masters of lancemaster.yaml.' --set worker.autoscaling.enabled=true
manifest backup.yaml backup 'An hourly backup of the masters of lancemaster.yaml. Put your folder into its args.' \
  --set backup.enabled=true,backup.to=s3://backups/lancemaster
# Installed CronJobs have their cloud role through the default ServiceAccount, and share it with no master.
manifest cronjob.yaml run 'lancemaster run once an hour, without masters and workers. Put your URI and flags into its args.' \
  --set 'run.enabled=true,run.args={s3://lake/db,--index=vector},run.serviceAccount.create=false,run.serviceAccount.name=default'
