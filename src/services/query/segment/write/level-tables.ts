/** Hands the words and keys of levels to kernels/text/level-tables.ts, whose enums have the same numbers. */
import { keyList, levelLetters, showsLevel, spellings, type Key, type Level } from '../../../../lib/parsers/level.js';
import type { KernelFunctions } from './compiled.js';

export const numberedLevels: readonly (Level | undefined)[] = [undefined, ...(Object.keys(spellings) as Level[])];
const usages = ['word', 'capitals', 'apart', 'value'] as const;
const roles = { none: 0, first: 1, second: 2, lesser: 3, conditional: 4, message: 5 };

function roleOf(key: Key): number {
  if (key.isMessage) return roles.message;
  if (key.rank === undefined || key.rank > 1) return showsLevel(key) ? roles.lesser : roles.none;
  if ((key.initials ?? key.needs ?? key.value) !== undefined) return roles.conditional;
  return key.rank === 0 ? roles.first : roles.second;
}

export function defineLevels(call: KernelFunctions, pass: (text: string) => [start: number, end: number]): void {
  numberedLevels.forEach((level, number) => {
    call.defineLevelName(...pass(level ?? 'unknown'), number);
    if (level === undefined) return;
    for (const [index, usage] of usages.entries())
      for (const word of spellings[level][usage]?.split(' ') ?? []) call.defineLevelWord(...pass(word), number, index);
  });
  for (const [letter, level] of Object.entries(levelLetters))
    call.defineLevelLetter(letter.charCodeAt(0), numberedLevels.indexOf(level));
  for (const [names, key] of keyList)
    for (const name of names.replaceAll('.', '').split(' '))
      call.defineLevelKey(...pass(name), roleOf(key), key.rank !== undefined);
}
