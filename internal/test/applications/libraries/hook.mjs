// With `node --import`, this replaces packages by stand_ins.mjs.
import { registerHooks } from "node:module";

const REPLACED = [
  "@huggingface/transformers", // it would download a model
  "jsdom", // only HTML files need it
];
const STAND_INS = new URL("stand_ins.mjs", import.meta.url).href;

registerHooks({
  resolve: (specifier, context, next) => next(REPLACED.includes(specifier) ? STAND_INS : specifier, context),
});
