// An application on LangChain.js, with the protocol of adapter.py: with_langchain_js.mjs FOLDER, where it is installed.
import { createRequire } from "node:module";
import path from "node:path";
import { createInterface } from "node:readline";

import { embed } from "./embedding.mjs";

const require = createRequire(path.resolve(process.argv[2], "package.json"));
const { connect } = require("@lancedb/lancedb");
const { LanceDB } = require("@langchain/community/vectorstores/lancedb");

const embedder = { embedDocuments: async (texts) => texts.map(embed), embedQuery: async (text) => embed(text) };
let store;

const methods = {
  async create({ uri, tableName }, { documents }) {
    const metadata = documents.map(({ id, kind }) => ({ id, kind }));
    await LanceDB.fromTexts(documents.map(({ text }) => text), metadata, embedder, { uri, tableName });
  },

  async open({ uri, tableName }) {
    store = new LanceDB(embedder, { table: await (await connect(uri)).openTable(tableName) });
  },

  // Its store has no filters, and returns the distance only among the metadata.
  async search(_, { text, limit }) {
    const found = await store.similaritySearch(text, limit);
    return found.map((document) => [document.pageContent, document.metadata._distance]);
  },
};

for await (const line of createInterface({ input: process.stdin })) {
  const [method, table, parameters] = JSON.parse(line);
  const place = { uri: path.dirname(table), tableName: path.basename(table, ".lance") };
  try {
    console.log(JSON.stringify({ value: (await methods[method](place, parameters)) ?? null }));
  } catch (error) {
    console.log(JSON.stringify({ error: String(error) }));
  }
}
