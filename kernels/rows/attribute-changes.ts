/**
 * Tells which shapes of a run count towards the size of their block's filters: those whose attributes differ from the
 * ones before. Released versions noticed equal attributes through a cache of 256 hashes. A lost file must be built
 * again byte for byte, so this overlooks the same ones.
 */
import { areEqual, byteAt } from '../base/bytes';
import { Dictionary } from '../base/dictionary';
import { Lifetime, unset } from '../base/memory';

const hashesMax = 256;
const hashAt = i32(memory.data(4));

const enum Previous {
  Other,
  Empty,
  Remembered,
}

let hashes = unset<Dictionary>();
let previous = Previous.Other;
let rememberedStart = 0;
let rememberedBytes = 0;

export function beginChanges(): void {
  hashes = Dictionary.create(Lifetime.Segment);
}

export function beginChangesOfRun(isFirstOfBlock: boolean): void {
  if (isFirstOfBlock) hashes.clear();
  previous = Previous.Other;
  rememberedBytes = 0;
}

/** Takes the fields of a shape that differs from the one before. */
export function isChange(start: i32, end: i32): boolean {
  const before = previous;
  if (start === end) return (previous = Previous.Empty) !== before;
  if (end - start === rememberedBytes && areEqual(start, rememberedStart, rememberedBytes))
    return (previous = Previous.Remembered) !== before;
  previous = Previous.Other;
  if (hashes.size === hashesMax) return true;
  let hash = 0;
  for (let at = start; at < end; at++) hash = 31 * hash + byteAt(at);
  store<i32>(hashAt, hash & 0x3fff_ffff);
  hashes.add(hashAt, hashAt + 4);
  previous = Previous.Remembered;
  rememberedStart = start;
  rememberedBytes = end - start;
  return true;
}
