// Serves the protocol of protocol.py.
import { createInterface } from "node:readline";

import { arrow } from "./release.mjs";

const decode = (_, value) => (value?.arrow ? arrow.tableFromIPC(Buffer.from(value.arrow, "base64")) : value);
const encode = (value) => (value instanceof arrow.Table ? { arrow: Buffer.from(arrow.tableToIPC(value)).toString("base64") } : value);

export async function serve(Application) {
  const handles = new Map();
  for await (const line of createInterface({ input: process.stdin })) {
    try {
      const [method, table, { handle, ...parameters }] = JSON.parse(line, decode);
      const key = `${handle} ${table}`;
      const opened = handles.get(key) ?? new Application(table);
      if (handle) handles.set(key, opened);
      const value = method === "close" ? handles.delete(key) : await opened[method](parameters);
      console.log(JSON.stringify({ value: encode(value) ?? null }));
    } catch (error) {
      console.log(JSON.stringify({ error: String(error) }));
    }
  }
}
