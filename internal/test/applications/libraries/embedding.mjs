// A stand-in for an embedding model, made like that of embedding.py.
import { createHash } from "node:crypto";

export const DIMENSION = 256;
const RANK = 12;

// Returns normally distributed numbers that depend only on the seed.
function normals(seed, count) {
  const bytes = createHash("shake128", { outputLength: 8 * count }).update(seed).digest();
  const uniform = (n) => (bytes.readUInt32LE(4 * n) + 1) / 2 ** 32;
  return Array.from({ length: count }, (_, n) => Math.sqrt(-2 * Math.log(uniform(2 * n))) * Math.cos(2 * Math.PI * uniform(2 * n + 1)));
}

const BASIS = Array.from({ length: DIMENSION }, (_, n) => normals(`basis ${n}`, RANK));

export function embed(text) {
  const weights = normals(text, RANK);
  const vector = BASIS.map((row) => row.reduce((sum, value, n) => sum + value * weights[n], 0));
  const length = Math.hypot(...vector);
  return vector.map((value) => value / length);
}
