// The calls of application.py, in any Node release of LanceDB. Those that a release lacks fail.
import path from "node:path";
import { pathToFileURL } from "node:url";

import { serve } from "./protocol.mjs";
import { arrow, isVectordb, lancedb, require } from "./release.mjs";

const ALL = 2 ** 31 - 1; // as a limit
const INDEXES = { INVERTED: "fts", IVF_HNSW_SQ: "hnswSq", IVF_HNSW_PQ: "hnswPq" }; // the others are in camel case

const camelCase = (name) => name.toLowerCase().replace(/_(.)/g, (_, letter) => letter.toUpperCase());

class Application {
  constructor(address) {
    const [uri, branchName] = address.split("#");
    this.uri = uri;
    this.branchName = branchName;
    this.folder = path.dirname(this.uri);
    this.name = path.basename(this.uri, ".lance");
  }

  async use(call) {
    if (!this.table) {
      const table = await (await lancedb.connect(this.folder, this.options)).openTable(this.name);
      this.table = this.branchName ? await (await table.branches()).checkout(this.branchName) : table;
    }
    return call(this.table);
  }

  version = () => this.use((table) => table.version?.());
  versions = () => this.use(async (table) => (await table.listVersions()).map((entry) => entry.version));
  refresh = () => this.use((table) => table.checkoutLatest());
  count = ({ where }) => this.use((table) => table.countRows(where));
  indexes = () => this.use(async (table) => (await table.listIndices()).map((index) => index.name));
  append = ({ rows, mode }) => this.use((table) => table.add(rows, { mode }));
  update = ({ where, values }) => this.use((table) => table.update({ where, values }));
  delete = ({ where }) => this.use(async (table) => (await table.delete(where))?.numDeletedRows);
  restore = ({ version }) => this.use((table) => table.checkout(version).then(() => table.restore()));
  tag = ({ name, version, move }) => this.use(async (table) => (await table.tags())[move ? "update" : "create"](name, version));
  branch = ({ name }) => this.use(async (table) => (await table.branches()).create(name));
  clone = async ({ name }) => (await lancedb.connect(this.folder)).cloneTable(name, this.uri);
  add_column = ({ name, sql }) => this.use((table) => table.addColumns([{ name, valueSql: sql }]));
  drop_column = ({ name }) => this.use((table) => table.dropColumns([name]));
  rename_column = (names) => this.use((table) => table.alterColumns([{ path: names.old, rename: names.new }]));
  drop_index = ({ name }) => this.use((table) => table.dropIndex(name));
  optimize = ({ cleanup }) => this.use((table) => table.optimize(cleanup ? { cleanupOlderThan: new Date() } : {}));

  open({ consistency }) {
    this.options = { readConsistencyInterval: consistency ?? undefined };
    this.table = undefined;
    return this.version();
  }

  // The recipe is a module. Its import gets this release, and the comment keeps it out of Node's cache.
  async follow({ recipe }) {
    const code = recipe.replace("@lancedb/lancedb", (name) => pathToFileURL(require.resolve(name)));
    const module = `const uri = ${JSON.stringify(this.folder)};\n${code}\nexport { table }; // ${Math.random()}`;
    this.table = (await import(`data:text/javascript,${encodeURIComponent(module)}`)).table;
  }

  async tags() {
    const tags = await this.use(async (table) => (await table.tags()).list());
    return Object.fromEntries(Object.entries(tags).map(([name, tag]) => [name, tag.version]));
  }

  async create({ rows, stable, mode = "create" }) {
    const db = await lancedb.connect(this.folder, stable ? { storageOptions: { new_table_enable_stable_row_ids: "true" } } : {});
    this.table = await (rows.numRows !== 0 ? db.createTable(this.name, rows, { mode }) : db.createEmptyTable(this.name, rows.schema, { mode }));
  }

  async upsert({ rows, key, inserts = true }) {
    const merge = await this.use((table) => table.mergeInsert(key).whenMatchedUpdateAll());
    return (await (inserts ? merge.whenNotMatchedInsertAll() : merge).execute(rows))?.numUpdatedRows;
  }

  index({ column, kind, name, metric, ...options }) {
    const named = Object.fromEntries(Object.entries(options).map(([option, value]) => [camelCase(option), value]));
    const config = lancedb.Index[INDEXES[kind] ?? camelCase(kind)]({ distanceType: metric, ...named });
    return this.use((table) => table.createIndex(column, { config, name }));
  }

  async scan({ version }) {
    if (version) await this.use((table) => table.checkout(version));
    return this.search({});
  }

  /** @param {Record<string, any>} request */
  async search({ column, near, text, plan, prefilter = true, ef, distance_range: range, ...clauses }) {
    let query = await this.use((table) => table.query());
    if (typeof near === "string") query = query.fullTextSearch(near, { columns: column });
    else if (near) query = query.nearestTo(near).column(column);
    else if (!this.table.tags) query = query.limit(ALL); // the oldest releases end a scan after ten rows
    if (text) query = query.fullTextSearch(text).rerank(await lancedb.rerankers.RRFReranker.create());
    if (!prefilter) query = query.postfilter();
    if (ef && query.ef) query = query.ef(ef);
    if (range) query = query.distanceRange(range.lower_bound, range.upper_bound);
    for (const [name, value] of Object.entries(clauses)) query = query[camelCase(name)](value);
    if (plan) return query.explainPlan();
    const found = await query.toArrow();
    return found.numRows ? found : tableOf([], await this.table.schema(), clauses.select, near);
  }
}

// The client that came before @lancedb/lancedb.
class Vectordb extends Application {
  optimize = () => this.use((table) => table.compactFiles().then(() => table.cleanupOldVersions()));

  async create({ rows, mode = "create" }) {
    const db = await lancedb.connect(this.folder);
    const content = Array.isArray(rows) ? { data: rows } : { schema: rows.schema };
    this.table = await db.createTable({ name: this.name, ...content, writeOptions: { writeMode: mode } });
    if (rows.numRows) await this.append({ rows, mode: undefined });
  }

  upsert({ rows, key, inserts = true }) {
    return this.use((table) => table.mergeInsert(key, rows, { whenMatchedUpdateAll: true, whenNotMatchedInsertAll: inserts }));
  }

  index({ column, kind, metric, ...options }) {
    if (kind === "BTREE") return this.use((table) => table.createScalarIndex(column, true));
    if (kind !== "IVF_PQ") throw new Error(`it has no ${kind}`);
    return this.use((table) => table.createIndex({ type: "ivf_pq", column, metric_type: metric, ...options }));
  }

  /** @param {Record<string, any>} request */
  async search({ near, distance_type: metric, distance_range: range, where, prefilter = true, select, limit, offset }) {
    if (typeof near === "string" || Array.isArray(near?.[0]) || range || offset) throw new Error("it has no such query");
    let query = await this.use((table) => table.search(near));
    if (near) query = query.metricType(metric).prefilter(prefilter);
    if (where) query = query.where(where);
    return tableOf(await query.select(select).limit(limit).execute(), await this.table.schema, select, near);
  }
}

// Makes an Arrow table of a result that has come without its schema.
function tableOf(rows, schema, select, near) {
  const fields = schema.fields.filter(({ name }) => (select ? select.includes(name) : name !== "vector"));
  if (near) fields.push({ name: typeof near === "string" ? "_score" : "_distance", type: new arrow.Float32() });
  const columns = fields.map(({ name, type }) => [name, arrow.vectorFromArray(rows.map((row) => row[name]), type)]);
  return new arrow.Table(Object.fromEntries(columns));
}

await serve(isVectordb ? Vectordb : Application);
