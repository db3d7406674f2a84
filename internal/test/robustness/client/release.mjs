// The release of LanceDB in the folder that the command line names first.
import { existsSync } from "node:fs";
import { createRequire } from "node:module";
import path from "node:path";

export const installed = path.resolve(process.argv[2]);
export const require = createRequire(path.join(installed, "package.json"));
export const isVectordb = existsSync(path.join(installed, "node_modules/vectordb"));
export const lancedb = require(isVectordb ? "vectordb" : "@lancedb/lancedb");
export const arrow = require("apache-arrow");
