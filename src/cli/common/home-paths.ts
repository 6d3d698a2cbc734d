/** Expands `~` in paths that no shell has expanded: in files, in variables, and after `--flag=`. */
import { existsSync } from 'node:fs';
import { homedir } from 'node:os';
import path from 'node:path';
import type { Command } from 'commander';
import { UsageError } from './failure.js';
import type { CommandIo } from './io.js';

/** @throws UsageError for `~name/...`, the home of another user */
export function expandHome(given: string, env: CommandIo['env']): string {
  if (!/^~($|\/|[\w.-]+\/)/.test(given)) return given;
  // Version 0.1.0 made a directory named `~`, and a node that has its data there must not start empty elsewhere.
  if (existsSync(given)) return path.resolve(given);
  if (given === '~' || given.startsWith('~/')) return path.join(env['HOME'] || homedir(), given.slice(1));
  throw new UsageError(`${given}: only ~/ stands for a home directory; write the whole path`);
}

/** Returns where commands keep what they remember, or undefined for a user without a home directory. */
export function stateHome(env: CommandIo['env'], ...below: readonly string[]): string | undefined {
  try {
    return path.join(
      env['XDG_STATE_HOME'] || path.join(env['HOME'] || homedir(), '.local', 'state'),
      'logboom',
      ...below,
    );
  } catch {
    return undefined;
  }
}

/** Expands every option of the command that takes a path. */
export function expandHomeInOptions(command: Command, { env }: CommandIo): void {
  for (const option of command.options) {
    const name = option.attributeName();
    const value: unknown = command.getOptionValue(name);
    if (typeof value !== 'string' || !/<(file|dir|url)>$/.test(option.flags)) continue;
    command.setOptionValueWithSource(name, expandHome(value, env), command.getOptionValueSource(name) ?? 'cli');
  }
}
