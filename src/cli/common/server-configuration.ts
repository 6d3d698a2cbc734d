/** Reads a node's configuration, for `server` and for the commands that work on a node's files. */
import { readFile } from 'node:fs/promises';
import { decodeTextFile } from '../../lib/base/text-file.js';
import { thisMachine } from '../../lib/platform/container.js';
import { checkProxyVariables } from '../../lib/platform/outgoing/proxy-rule.js';
import { describeFileProblem, UsageError } from './failure.js';
import { expandHome } from './home-paths.js';
import type { CommandIo } from './io.js';
import type { Configuration } from '../../node/index.js';
import type { ConfigurationSources } from '../../server/config/index.js';

/**
 * @param configPath undefined if there is no file
 * @param flags the settings that were given on the command line
 */
export async function readServerConfiguration(
  io: CommandIo,
  configPath: string | undefined,
  flags: readonly string[],
  defaults?: ConfigurationSources['defaults'],
): Promise<Configuration> {
  checkProxyVariables(io.env);
  const expandPath = (given: string): string => expandHome(given, io.env);
  const path = configPath === undefined ? undefined : expandPath(configPath);
  const file = path === undefined ? undefined : { path, text: await readConfiguration(path) };
  // The import is lazy, so that client commands start without loading the server.
  const { loadConfiguration } = await import('../../node/index.js');
  return loadConfiguration({ file, environment: io.env, flags, defaults, expandPath, machine: thisMachine() })
    .configuration;
}

async function readConfiguration(path: string): Promise<string> {
  try {
    return decodeTextFile(await readFile(path));
  } catch (error) {
    const problem = describeFileProblem(error);
    throw problem === undefined ? error : new UsageError(`--config, LOGBOOM_CONFIG: ${problem}`);
  }
}
