import { parseDurationMs } from '../../src/lib/base/units.js';

/** `1..200`, `7`, `3,5,8..10`; each once, where it is named first. */
export function parseSeeds(text: string): number[] {
  const seeds: number[] = [];
  for (const part of text.split(',')) {
    const match = /^(\d+)(?:\.\.(\d+))?$/.exec(part.trim());
    if (match === null) throw new Error(`${part} is no seed and no range of seeds, as 7 or 1..200`);
    const from = Number(match[1]);
    const to = Number(match[2] ?? match[1]);
    if (to < from) throw new Error(`the range ${part} is empty`);
    for (let seed = from; seed <= to; seed += 1) seeds.push(seed);
  }
  return [...new Set(seeds)];
}

/** `90s`, `10m`, `1h` or plain seconds, as milliseconds. */
export function parseDuration(text: string): number {
  const durationMs = parseDurationMs(text, 's');
  if (typeof durationMs !== 'number') throw new Error(`${text} is no duration, as 90s, 10m or 1h`);
  return durationMs;
}
