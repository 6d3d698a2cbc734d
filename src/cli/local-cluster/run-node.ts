/** Runs one node of a local cluster. Its peer connections are cut while a marker file exists. */
import { existsSync } from 'node:fs';
import path from 'node:path';
import type { SwitchedLinks } from '../../node/index.js';
import type { CommandIo } from '../common/io.js';
import { readServerConfiguration } from '../common/server-configuration.js';

const pollMs = 200;

/** The marker file is next to the data directory, so that it stays out of the node's data. */
export const cutFileOf = (dataDirectory: string): string => path.join(path.dirname(dataDirectory), 'cut');

export async function runLocalNode(io: CommandIo, flags: readonly string[]): Promise<void> {
  const configuration = await readServerConfiguration(io, undefined, flags);
  const { runNode, SwitchedLinks: Switched } = await import('../../node/index.js');
  const file = cutFileOf(configuration.dataDir);
  let links: SwitchedLinks | undefined;
  let isCut = false;
  const poll = setInterval(() => {
    if (existsSync(file) === isCut) return;
    isCut = !isCut;
    // If another process has taken the port, the next poll tries again.
    links?.setCut(isCut).catch(() => (isCut = !isCut));
  }, pollMs);
  try {
    const code = await runNode(configuration, {
      makeLinks: (environment, linksConfiguration) => (links = new Switched(environment, linksConfiguration)),
    });
    if (code !== 0)
      throw Object.assign(new Error('the node did not stop cleanly; its log says why'), { code: 'STOP_FAILED' });
  } finally {
    clearInterval(poll);
  }
}
