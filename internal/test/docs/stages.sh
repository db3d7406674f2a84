# shellcheck shell=bash
# What a page takes for granted. This stands before the page's commands, and `<!-- stage: NAME ARGS -->` calls stage_NAME.

readonly stage_repository=$PWD stage_python=${LANCEMASTER_PYTHON:-$PWD/bin/python/bin/python3}
stage_home='' stage_processes=()

# stage_home moves into a new home folder, with the program and a Python that has pylance in PATH.
stage_home() {
  [[ -z $stage_home ]] || return 0
  stage_home=$(mktemp -d)
  export HOME=$stage_home PATH=$stage_repository/bin:${stage_python%/*}:$PATH
  unset "${!XDG_@}" "${!AWS_@}" "${!LANCEMASTER_@}"
  export AWS_EC2_METADATA_DISABLED=true
  cd "$HOME" || return
  trap stage_stop EXIT
}

# stage_start runs a command until the page ends. It is disowned, so that a page's own `wait` does not wait for it.
stage_start() {
  "$@" >>"$stage_home/stage.log" 2>&1 &
  stage_processes+=($!)
  disown $!
}

stage_stop() {
  local code=$?
  if ((code)); then tail -n 20 "$stage_home/stage.log" 2>/dev/null || true; fi
  kill "${stage_processes[@]}" 2>/dev/null || true
}

# stage_await repeats a command until it succeeds, for at most five minutes.
stage_await() {
  local deadline=$((SECONDS + 300))
  until "$@" >/dev/null 2>&1; do
    if ((SECONDS >= deadline)); then "$@"; fi
    sleep 0.2
  done
}

stage_write() {
  "$stage_python" "$stage_repository/deploy/demo/sample.py" "$1"
}

# stage_tables writes ~/tables/items.lance.
stage_tables() {
  stage_home
  stage_write "$HOME/tables/items.lance"
}

# stage_bucket serves s3://lake/db/items.lance, and puts the endpoint and the keys into the environment.
stage_bucket() {
  stage_home
  local address=127.0.0.1:19070
  export AWS_ACCESS_KEY_ID=example AWS_SECRET_ACCESS_KEY=example-secret AWS_REGION=us-east-1
  export AWS_ENDPOINT=http://$address AWS_ALLOW_HTTP=true
  mkdir -p "$HOME/.s3/lake"
  ROOT_ACCESS_KEY=$AWS_ACCESS_KEY_ID ROOT_SECRET_KEY=$AWS_SECRET_ACCESS_KEY \
    stage_start "$stage_repository/bin/tools/versitygw" --quiet --port "$address" posix "$HOME/.s3"
  stage_await curl --silent "$AWS_ENDPOINT"
  stage_write s3://lake/db/items.lance
}

# stage_up runs lancemaster up with its arguments.
stage_up() {
  stage_home
  stage_start lancemaster up "$@"
  stage_await lancemaster health
}

stage_lags() { [[ $(lancemaster table list --state behind) == *local/items* ]]; }

# stage_behind lets local/items fall behind its rule: the worker of stage_up is drained, and rows are appended.
stage_behind() {
  lancemaster run "$HOME/tables" --lag 10s
  lancemaster worker drain 1
  "$stage_python" -c 'import lance, sys; lance.write_dataset(lance.dataset(sys.argv[1]).head(300), sys.argv[1], mode="append")' \
    "$HOME/tables/items.lance"
  stage_await stage_lags
}

stage_online() { [[ $(lancemaster worker list) == *online* ]]; }

# stage_cluster runs the masters m1, m2 and m3 and a worker, and lets them take jobs.
stage_cluster() {
  stage_home
  local n
  for n in 1 2 3; do
    cat >"m$n.yaml" <<END
node_id: m$n
data_dir: m$n
cluster:
  members: {m1: "127.0.0.1:19011", m2: "127.0.0.1:19012", m3: "127.0.0.1:19013"}
raft: {listen: "127.0.0.1:1901$n"}
report: {listen: "127.0.0.1:1902$n"}
http: {listen: "127.0.0.1:1903$n"}
END
    stage_start lancemaster serve --config "m$n.yaml"
    echo $! >"m$n.pid"
  done
  export LANCEMASTER_ADDR=127.0.0.1:19031,127.0.0.1:19032,127.0.0.1:19033
  stage_await lancemaster health
  stage_start lancemaster worker
  stage_await stage_online
  lancemaster settings set admission.enabled=true
}

# stage_application installs the package, as a user does, beside the packages that it names. It comes before other stages,
# since pip and Go keep their caches in the real home folder.
stage_application() {
  local environment
  environment=$(mktemp -d)
  python3 -m venv "$environment"
  "$environment/bin/pip" install --quiet --disable-pip-version-check "${stage_repository}[worker]" "$@"
  stage_home
  PATH=$environment/bin:$PATH
}

stage_gone() { ! kill -0 "$1"; }

# stage_ssh stands in for the hosts of stage_cluster, on which a page may only restart the master.
stage_ssh() {
  # shellcheck disable=SC2317,SC2329 # the page calls it
  ssh() {
    [[ ${*:2} == 'sudo systemctl restart lancemaster' ]]
    kill "$(<"$1.pid")"
    stage_await stage_gone "$(<"$1.pid")"
    stage_start lancemaster serve --config "$1.yaml"
    echo $! >"$1.pid"
  }
}

# stage_training writes ~/lake/train.lance, with 80 rows of each of 100 customers.
stage_training() {
  stage_home
  "$stage_python" - <<'PYTHON'
import lance, numpy as np, pyarrow as pa

ids = np.arange(8000)
vectors = pa.FixedSizeListArray.from_arrays(np.random.default_rng(1).random(8000 * 32, dtype=np.float32), 32)
rows = pa.table({"id": ids, "customer": ids % 100, "label": ids % 10, "vector": vectors})
lance.write_dataset(rows, "lake/train.lance", max_rows_per_file=4000)
PYTHON
}

# stage_searcher writes ~/tables/items.lance, and an application ~/app.py that searches it.
stage_searcher() {
  stage_tables
  cat >"$HOME/app.py" <<'PYTHON'
import lance

items = lance.dataset("tables/items.lance")
for n in range(40):
    items.to_table(nearest={"column": "vector", "q": [n + 1.0] * 32, "k": 10, "metric": "cosine"}, limit=10)
for n in range(3):
    items.to_table(filter=f"id = {n}")
PYTHON
}
