// Keeps Lance's plans, which contain filter values, out of any stderr that `lancemaster learn` does not read.
//
// Node.js loads this file at its start, through NODE_OPTIONS. It cannot redirect its own stderr later, so the log settings are
// put back at once. sitecustomize.py does the same for Python.
//
// It is CommonJS, since --import would send the application's own entry file through the loader of ES modules.
const { constants, fstatSync, openSync, writeSync } = require("node:fs");
const { basename } = require("node:path");

const orders = JSON.parse(process.env.PLAN_LOG_GUARD || "null");

function stderrIdentity() {
  const status = fstatSync(2, { bigint: true });
  return `${BigInt.asUintN(64, status.dev)}:${BigInt.asUintN(64, status.ino)}`;
}

function turnPlansOff() {
  for (const { name, ours, before } of orders.variables) {
    if (process.env[name] !== ours) continue;
    delete process.env[name];
    if (before !== undefined) process.env[name] = before;
  }
}

// The file stays open, which tells learn that this process logs no plans.
function report() {
  try {
    writeSync(openSync(orders.report, constants.O_WRONLY | constants.O_NOFOLLOW), "!");
  } catch {
    // learn has ended.
  }
}

if (orders && stderrIdentity() !== orders.stream) {
  turnPlansOff();
  const dlopen = process.dlopen;
  process.dlopen = function (...args) {
    if (basename(args[1]).startsWith("lancedb")) report();
    return dlopen.apply(this, args);
  };
}
