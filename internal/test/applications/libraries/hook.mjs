// With `node --import`, this replaces packages by stand_ins.mjs.
import { register } from "node:module";
import { isMainThread } from "node:worker_threads";

const REPLACED = [
  "@huggingface/transformers", // it would download a model
  "jsdom", // it needs Node 22, and only HTML files need it
];

export function resolve(specifier, context, next) {
  return next(REPLACED.includes(specifier) ? new URL("stand_ins.mjs", import.meta.url).href : specifier, context);
}

// Node loads the hook again, in a thread of its own.
if (isMainThread) register(import.meta.url);
