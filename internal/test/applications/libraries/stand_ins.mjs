// Stands in for what mcp-local-rag imports of the packages that hook.mjs names.
import { DIMENSION, embed } from "./embedding.mjs";

export const env = {};
export const ModelRegistry = {};
export class JSDOM {}

export async function pipeline() {
  const model = async (texts) => ({ dims: [texts.length, DIMENSION], data: Float32Array.from(texts.flatMap(embed)) });
  model.tokenizer = (texts) => ({ input_ids: texts.map((text) => text.split(" ")) });
  model.tokenizer.model_max_length = 512;
  return model;
}
