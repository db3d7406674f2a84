// Switches LanceDB's plan log on, and keeps its filter values out of any stderr that `lancemaster learn` does not read.
//
// Node.js loads this file at its start, through NODE_OPTIONS. LanceDB reads its log setting once, when its library is loaded,
// so that is set only for this moment, and no child inherits it. sitecustomize.py does the same for Python.
//
// It is CommonJS, since --import would send the application's own entry file through the loader of ES modules.
const fs = require("node:fs");
const { basename } = require("node:path");

const STDERR = 2;
const orders = JSON.parse(process.env.PLAN_LOG_GUARD || "null");
const variable = orders?.variables.LANCEDB_LOG;
let logsPlans = false;

function stderrIdentity() {
  try {
    const status = fs.fstatSync(STDERR, { bigint: true });
    return `${BigInt.asUintN(64, status.dev)}:${BigInt.asUintN(64, status.ino)}`;
  } catch {
    return ""; // it is closed
  }
}

// Tells learn that it misses queries.
function report() {
  try {
    const file = fs.openSync(orders.report, fs.constants.O_WRONLY | fs.constants.O_NOFOLLOW);
    fs.writeSync(file, "!");
    fs.closeSync(file);
  } catch {
    // learn has ended.
  }
}

function withPlans(load) {
  if (process.env.LANCEDB_LOG !== variable.before) return load(); // the application's own setting wins
  if (stderrIdentity() !== orders.stream) {
    report();
    return load();
  }
  logsPlans = true;
  process.env.LANCEDB_LOG = variable.ours;
  try {
    return load();
  } finally {
    delete process.env.LANCEDB_LOG;
    if (variable.before !== undefined) process.env.LANCEDB_LOG = variable.before;
  }
}

// Node.js has no dup2. It can only close stderr, so that the next file takes its number; with plans on, stderr stays open.
function keepStderrOpen() {
  const { close, closeSync } = fs;
  const stays = (fd) => logsPlans && fd === STDERR;
  fs.closeSync = (fd) => (stays(fd) ? undefined : closeSync(fd));
  const closeUnlessItStays = (fd, done) => (stays(fd) ? process.nextTick(() => done?.(null)) : close(fd, done));
  fs.close = Object.assign(closeUnlessItStays, close);
}

if (variable) {
  keepStderrOpen();
  const dlopen = process.dlopen;
  process.dlopen = function (...args) {
    const load = () => dlopen.apply(this, args);
    return basename(args[1]).startsWith("lancedb") ? withPlans(load) : load();
  };
}
