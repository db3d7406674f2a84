// Plays a profile on a Node client, with the methods of adapter.py: with_profile.mjs FOLDER PROFILE.
// The client is installed in FOLDER. The profile is one of profiles.py, as JSON. The vectors come with the requests.
import { cpSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { pathToFileURL } from "node:url";

import { serve } from "../../robustness/client/protocol.mjs";
import { installed, isVectordb, lancedb } from "../../robustness/client/release.mjs";

const profile = JSON.parse(process.argv[3]);
let recipes = 0;

const INDEXES = {
  text: () => lancedb.Index.fts(),
  phrases: () => lancedb.Index.fts({ withPosition: true }),
  hnsw_pq: () => lancedb.Index.hnswPq({ m: 16, efConstruction: 100, distanceType: profile.index_metric }),
  coarse_pq: () => lancedb.Index.ivfPq({ numSubVectors: 2, distanceType: profile.index_metric }),
};

function fill(template, document) {
  if (template === null) return document.vector;
  return typeof template === "string" ? template.replace(/\{(\w+)\}/g, (_, name) => document[name]) : template;
}

function rows(documents) {
  const columns = Object.entries(profile.row);
  return documents.map((document) => Object.fromEntries(columns.map(([name, value]) => [name, fill(value, document)])));
}

class Application {
  writes = 0;

  constructor(table) {
    this.uri = path.dirname(table);
    this.name = path.basename(table, ".lance");
  }

  connect() {
    return lancedb.connect(this.uri, { readConsistencyInterval: profile.consistency ?? undefined });
  }

  async fresh() {
    return (await this.connect()).openTable(this.name);
  }

  async handle() {
    if (profile.handle === "each call") return this.fresh();
    if (profile.handle === "checked out") await this.table.checkoutLatest();
    return this.table;
  }

  async create({ documents }) {
    const placeholder = { id: "none", kind: "", text: "", vector: documents[0].vector.map(() => 0) };
    const table = await (await this.connect()).createTable(this.name, rows(profile.placeholder ? [placeholder] : documents));
    if (profile.placeholder) await table.delete(fill(profile.key, placeholder));
    for (const [column, type] of Object.entries(profile.indexes)) await table.createIndex(column, { config: INDEXES[type]() });
    if (profile.placeholder) await table.add(rows(documents));
  }

  async open() {
    this.table = await this.fresh();
    if (profile.optimizes_at_start) await this.table.optimize();
  }

  // The recipe is a module, whose import is resolved beside the client.
  async follow({ recipe }) {
    const file = path.join(installed, `recipe-${process.pid}-${++recipes}.mjs`);
    writeFileSync(file, `const uri = ${JSON.stringify(this.uri)};\n${recipe}\nexport { table };\n`);
    try {
      this.table = (await import(pathToFileURL(file))).table;
    } finally {
      rmSync(file);
    }
  }

  async cron() {
    await (await this.fresh()).optimize();
  }

  async write(change) {
    const table = await this.handle();
    await change(table);
    if (profile.optimizes_every && ++this.writes % profile.optimizes_every === 0) await table.optimize();
  }

  merge(documents) {
    return this.write((table) =>
      table.mergeInsert(profile.merge_on).whenMatchedUpdateAll().whenNotMatchedInsertAll().execute(rows(documents)),
    );
  }

  add({ documents }) {
    return profile.adds_by_merge ? this.merge(documents) : this.write((table) => table.add(rows(documents)));
  }

  async upsert({ document }) {
    if (profile.merge_on.length) return this.merge([document]);
    await this.delete({ key: document.id });
    return this.add({ documents: [document] });
  }

  delete({ key }) {
    return this.write((table) => table.delete(fill(profile.key, { id: key })));
  }

  query(table, vector, kind) {
    const query = table.vectorSearch(vector).limit(profile.limit);
    if (kind) query.where(fill(profile.filter, { kind }));
    if (profile.metric) query.distanceType(profile.metric);
    if (profile.sends_range) query.distanceRange(0, profile.threshold);
    return query;
  }

  run(query) {
    return query.toArray();
  }

  async search({ vector, limit, kind, exact }) {
    const query = this.query(await this.handle(), vector, kind);
    if (exact) query.distanceType(profile.index_metric).bypassVectorIndex();
    const hits = (await this.run(query)).map((row) => [row[profile.text], row._distance]);
    return hits.filter(([, distance]) => distance <= (profile.threshold ?? Infinity)).slice(0, limit);
  }

  async hybrid({ text, vector, limit }) {
    let query = (await this.handle()).query().fullTextSearch(text);
    if (profile.text_search === "hybrid") query = query.nearestTo(vector).rerank(await lancedb.rerankers.RRFReranker.create());
    return (await query.limit(limit).toArray()).map((row) => [row[profile.text], null]);
  }

  scan(table) {
    return table.query();
  }

  async texts({ fresh }) {
    const table = await (fresh ? this.fresh() : this.handle());
    const all = this.scan(table).select([profile.text]).limit(await table.countRows());
    return (await this.run(all)).map((row) => row[profile.text]).sort();
  }

  async uses_index({ vector }) {
    return (await this.query(await this.handle(), vector).explainPlan()).includes("ANNSubIndex");
  }
}

// The client that came before @lancedb/lancedb.
class Vectordb extends Application {
  connect() {
    return lancedb.connect(this.uri);
  }

  async cron() {
    const table = await this.fresh();
    await table.compactFiles();
    await table.cleanupOldVersions();
  }

  query(table, vector, kind) {
    const query = table.search(vector).limit(profile.limit);
    return kind ? query.where(fill(profile.filter, { kind })).limit(profile.postfilter_limit) : query;
  }

  run(query) {
    return query.execute();
  }

  scan(table) {
    return table.filter("true");
  }

  // It shows no plan. A query that uses an index fails on a copy without the index's files.
  async uses_index({ vector }) {
    const folder = mkdtempSync(path.join(tmpdir(), "vectordb-"));
    try {
      cpSync(this.uri, folder, { recursive: true, filter: (file) => path.basename(file) !== "_indices" });
      await new Vectordb(path.join(folder, this.name)).search({ vector });
      return false;
    } catch (error) {
      if (!String(error).includes("_indices")) throw error;
      return true;
    } finally {
      rmSync(folder, { recursive: true });
    }
  }
}

await serve(isVectordb ? Vectordb : Application);
