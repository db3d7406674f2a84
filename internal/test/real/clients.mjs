// The stock TypeScript client of LanceDB against masters: clients.mjs URL. The table items is there.
import assert from "node:assert/strict";
import * as lancedb from "@lancedb/lancedb";

const db = await lancedb.connect("db://lake", { apiKey: "any", hostOverride: process.argv[2] });
assert((await db.tableNames()).includes("items"));
const table = await db.openTable("items");
assert.deepEqual((await table.schema()).fields.map((f) => f.name), ["id", "kind", "text", "vec"]);

await table.createIndex("vec", { config: lancedb.Index.ivfPq({ distanceType: "cosine" }) });
await table.createIndex("id");
await table.createIndex("kind", { config: lancedb.Index.bitmap() });
await table.createIndex("text", { config: lancedb.Index.fts() });
await table.waitForIndex(["vec_idx", "id_idx", "kind_idx", "text_idx"], 180);
assert.equal((await table.listIndices()).length, 4);
const stats = await table.indexStats("vec_idx");
assert.deepEqual([stats.distanceType, stats.numUnindexedRows], ["cosine", 0]);

await (await table.createIndexAsync("id", { name: "a b/ü?%" })).wait();
await table.dropIndex("a b/ü?%");
assert.equal((await table.listIndices()).length, 4);
await assert.rejects(table.countRows(), /open_table/);
