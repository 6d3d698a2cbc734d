// The real logrotate, which rotates the files that a test follows.
import { existsSync } from 'node:fs';
import path from 'node:path';
import { installPackages } from './debian-packages.mjs';

export const name = 'logrotate';
export const consequence = 'following files is tested against a model of rotation only';

/** The command; undefined when it is missing. */
export const where = () =>
  [...(process.env.PATH ?? '').split(path.delimiter), '/usr/sbin']
    .map((directory) => path.join(directory, name))
    .find((file) => existsSync(file));

/** Answers why not, or undefined when it is there. */
export function install() {
  const problem = where() === undefined ? installPackages([name]) : undefined;
  if (problem !== undefined) return `there is no logrotate, and ${problem}`;
  console.log(`logrotate: ${where()}`);
  return undefined;
}
