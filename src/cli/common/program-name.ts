/** Says how the user can call this program, for commands that are printed to be pasted. */
import { existsSync } from 'node:fs';
import type { CommandIo } from './io.js';

/** A clone has no `logboom` on the PATH, even if the command was started without npm. */
export function programName({ env }: Pick<CommandIo, 'env'>): string {
  const isFromNpm = env['npm_execpath'] !== undefined || env['npm_command'] !== undefined;
  return isFromNpm || existsSync('bin/logboom.cjs') ? 'npx logboom' : 'logboom';
}
