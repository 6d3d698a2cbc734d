// The real ripgrep, whose lines and counts those of `logboom search` must equal.
import { existsSync } from 'node:fs';
import path from 'node:path';
import { installPackages } from './debian-packages.mjs';

export const name = 'ripgrep';
export const consequence = 'searches are not compared with those of another program';

/** The command; undefined when it is missing. */
export const where = () =>
  (process.env.PATH ?? '')
    .split(path.delimiter)
    .map((directory) => path.join(directory, 'rg'))
    .find((file) => existsSync(file));

/** Answers why not, or undefined when it is there. */
export function install() {
  const problem = where() === undefined ? installPackages([name]) : undefined;
  if (problem !== undefined) return `there is no ripgrep, and ${problem}`;
  console.log(`ripgrep: ${where()}`);
  return undefined;
}
