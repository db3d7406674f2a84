// Calls LanceDB's Node client for node.py: node.mjs FOLDER, where the client is installed. Tables travel as Arrow streams.
import { existsSync } from "node:fs";
import { createRequire } from "node:module";
import path from "node:path";
import { createInterface } from "node:readline";

const installed = path.resolve(process.argv[2]);
const require = createRequire(path.join(installed, "package.json"));
const isVectordb = existsSync(path.join(installed, "node_modules/vectordb"));
const lancedb = require(isVectordb ? "vectordb" : "@lancedb/lancedb");
const arrow = require("apache-arrow");

const decode = (text) => arrow.tableFromIPC(Buffer.from(text, "base64"));
const INDEXES = {
  BTREE: "btree",
  BITMAP: "bitmap",
  LABEL_LIST: "labelList",
  INVERTED: "fts",
  IVF_FLAT: "ivfFlat",
  IVF_PQ: "ivfPq",
  IVF_RQ: "ivfRq",
  IVF_HNSW_SQ: "hnswSq",
  IVF_HNSW_PQ: "hnswPq",
};

const current = {
  create: (db, name, { rows }) => db.createEmptyTable(name, decode(rows).schema),
  add: (table, { rows }) => table.add(decode(rows)),
  count: (table, { where }) => table.countRows(where ?? undefined),
  delete: (table, { where }) => table.delete(where),
  update: (table, { where, values }) => table.update({ where, values }),
  indexes: (table) => table.listIndices(),
  optimize: (table) => table.optimize(),
  index: (table, { column, type, options }) => table.createIndex(column, { config: lancedb.Index[INDEXES[type]](options) }),

  merge(table, { key, rows, inserts }) {
    const merge = table.mergeInsert(key).whenMatchedUpdateAll();
    return (inserts ? merge.whenNotMatchedInsertAll() : merge).execute(decode(rows));
  },

  async query(table, { vector, text, metric, ef, refine, range, where, postfilter, select, limit, offset }) {
    let query = table.query();
    if (text) query = query.fullTextSearch(text, { columns: "value" });
    if (vector) query = query.nearestTo(vector).column("vector").distanceType(metric);
    if (ef && query.ef) query = query.ef(ef);
    if (refine) query = query.refineFactor(refine);
    if (postfilter) query = query.postfilter();
    if (range) query = query.distanceRange(range[0] ?? undefined, range[1] ?? undefined);
    if (where) query = query.where(where);
    if (offset) query = query.offset(offset);
    const found = await query.select(select).limit(limit).toArrow();
    return found.numRows ? { stream: Buffer.from(arrow.tableToIPC(found)).toString("base64") } : { rows: [] };
  },
};

// The first client for Node. What it lacks fails on the twin, too.
const vectordb = {
  ...current,
  create: (db, name, { rows }) => db.createTable({ name, schema: decode(rows).schema }),
  optimize: (table) => table.compactFiles(),
  merge: (table, { key, rows, inserts }) =>
    table.mergeInsert(key, decode(rows), { whenMatchedUpdateAll: true, whenNotMatchedInsertAll: inserts }),

  index(table, { column, type, options }) {
    if (type === "BTREE") return table.createScalarIndex(column, true);
    if (type !== "IVF_PQ") throw new Error(`it has no ${type}`);
    const { numPartitions, numSubVectors, distanceType } = options;
    return table.createIndex({ type: "ivf_pq", column, num_partitions: numPartitions, num_sub_vectors: numSubVectors, metric_type: distanceType });
  },

  async query(table, { vector, text, metric, range, where, postfilter, select, limit, offset }) {
    if (text || range || offset) throw new Error("it has no such query");
    let query = table.search(vector);
    if (vector) query = query.metricType(metric).prefilter(!postfilter);
    if (where) query = query.where(where);
    return { rows: await query.select(select).limit(limit).execute() };
  },
};

const calls = isVectordb ? vectordb : current;
let table;

async function call(method, parameters) {
  if (method !== "open" && method !== "create") return calls[method](table, parameters);
  const db = await lancedb.connect(parameters.folder, ...(parameters.options ? [{ storageOptions: parameters.options }] : []));
  table = await (method === "open" ? db.openTable(parameters.name) : calls.create(db, parameters.name, parameters));
  return null;
}

const plain = (_, value) => (typeof value === "bigint" ? Number(value) : value);
for await (const line of createInterface({ input: process.stdin })) {
  try {
    console.log(JSON.stringify({ value: (await call(...JSON.parse(line))) ?? null }, plain));
  } catch (error) {
    console.log(JSON.stringify({ error: String(error) }));
  }
}
