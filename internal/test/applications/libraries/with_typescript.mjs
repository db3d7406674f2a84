// An application on LanceDB's TypeScript client, with the methods and the protocol of adapter.py: with_typescript.mjs FOLDER.
// The client is installed in FOLDER. The vectors come with the requests.
import { writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import path from "node:path";
import { createInterface } from "node:readline";
import { pathToFileURL } from "node:url";

const installed = path.resolve(process.argv[2]);
const lancedb = createRequire(path.join(installed, "package.json"))("@lancedb/lancedb");
let recipes = 0;

class Application {
  constructor(table) {
    this.uri = path.dirname(table);
    this.name = path.basename(table, ".lance");
  }

  async fresh() {
    return (await lancedb.connect(this.uri)).openTable(this.name);
  }

  async create({ documents }) {
    this.table = await (await lancedb.connect(this.uri)).createTable(this.name, documents);
    await this.table.createIndex("text", { config: lancedb.Index.fts() });
  }

  async open() {
    this.table = await this.fresh();
  }

  // The recipe is a module, whose import is resolved beside the client.
  async follow({ recipe }) {
    const file = path.join(installed, `recipe-${++recipes}.mjs`);
    writeFileSync(file, `const uri = ${JSON.stringify(this.uri)};\n${recipe}\nexport { table };\n`);
    this.table = (await import(pathToFileURL(file))).table;
  }

  async add({ documents }) {
    await this.table.add(documents);
  }

  async upsert({ document }) {
    await this.table.mergeInsert("id").whenMatchedUpdateAll().whenNotMatchedInsertAll().execute([document]);
  }

  async delete({ key }) {
    await this.table.delete(`id = '${key}'`);
  }

  async search({ vector, limit, kind }) {
    const query = this.table.vectorSearch(vector).limit(limit);
    return (await (kind ? query.where(`kind = '${kind}'`) : query).toArray()).map((row) => [row.text, row._distance]);
  }

  async hybrid({ text, vector, limit }) {
    const reranker = await lancedb.rerankers.RRFReranker.create();
    const rows = await this.table.query().fullTextSearch(text).nearestTo(vector).rerank(reranker).limit(limit).toArray();
    return rows.map((row) => [row.text, null]);
  }

  async texts({ fresh }) {
    const table = fresh ? await this.fresh() : this.table;
    return (await table.query().toArray()).map((row) => row.text).sort();
  }

  async uses_index({ vector }) {
    return (await this.table.vectorSearch(vector).explainPlan()).includes("ANNSubIndex");
  }
}

const applications = new Map();
for await (const line of createInterface({ input: process.stdin })) {
  const [method, table, { who = "", ...parameters }] = JSON.parse(line);
  if (!applications.has(who + table)) applications.set(who + table, new Application(table));
  try {
    console.log(JSON.stringify({ value: (await applications.get(who + table)[method](parameters)) ?? null }));
  } catch (error) {
    console.log(JSON.stringify({ error: String(error) }));
  }
}
