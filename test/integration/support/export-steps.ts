/** The steps of an export, for `DeadlySteps`. */
import type { DeadlyStep } from './deadly-steps.js';

const file = 'export/shard/steps.js';

export const exportSteps: readonly DeadlyStep[] = [
  { name: 'a file is half built', file: 'export/shard/cutting.js', before: 'await writer.add(piece, endSeq);' },
  { name: 'the file is built', file, before: 'const isStored = await this.#save(' },
  { name: 'the intent is stored', file, before: 'return this.#upload(position, intent, built);' },
  { name: 'the index entry is stored', file, before: 'await store.putIfAbsent(data.name, data.parts, { signal });' },
  { name: 'the object is stored', file, before: 'const isAdvanced = await this.#save(' },
  { name: 'the position is advanced', file, before: 'return isAdvanced;' },
];
