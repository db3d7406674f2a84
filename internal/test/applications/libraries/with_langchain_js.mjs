// An application on LangChain.js, with methods of adapter.py: with_langchain_js.mjs FOLDER, where it is installed.
import path from "node:path";

import { serve } from "../../robustness/client/protocol.mjs";
import { lancedb, require } from "../../robustness/client/release.mjs";
import { embed } from "./embedding.mjs";

const { LanceDB } = require("@langchain/community/vectorstores/lancedb");

const embedder = { embedDocuments: async (texts) => texts.map(embed), embedQuery: async (text) => embed(text) };

class Application {
  constructor(table) {
    this.place = { uri: path.dirname(table), tableName: path.basename(table, ".lance") };
  }

  async create({ documents }) {
    const metadata = documents.map(({ id, kind }) => ({ id, kind }));
    await LanceDB.fromTexts(documents.map(({ text }) => text), metadata, embedder, this.place);
  }

  async open() {
    this.store = new LanceDB(embedder, { table: await (await lancedb.connect(this.place.uri)).openTable(this.place.tableName) });
  }

  // Its store has no filters, and returns the distance only among the metadata.
  async search({ text, limit }) {
    const found = await this.store.similaritySearch(text, limit);
    return found.map((document) => [document.pageContent, document.metadata._distance]);
  }
}

await serve(Application);
