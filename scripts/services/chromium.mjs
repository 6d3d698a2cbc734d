// The browser for the tests of the console.
import { existsSync } from 'node:fs';
import path from 'node:path';
import { installPackages } from './debian-packages.mjs';

export const name = 'Chromium';
export const consequence = 'the console is not tested';

/** The command; undefined when it is missing. */
export const where = () =>
  process.env.CHROMIUM ??
  (process.env.PATH ?? '')
    .split(path.delimiter)
    .map((directory) => path.join(directory, 'chromium'))
    .find((file) => existsSync(file));

/** Answers why not, or undefined when it is there. */
export function install() {
  const problem = where() === undefined ? installPackages(['chromium']) : undefined;
  if (problem !== undefined) return `there is no chromium, and ${problem}`;
  console.log(`Chromium: ${where()}`);
  return undefined;
}
