/** The process of a node of a local cluster: a server whose links to other nodes are cut while a file says so. */
import { existsSync } from 'node:fs';
import path from 'node:path';
import type { SwitchedLinks } from '../../node/index.js';
import type { CommandIo } from '../common/io.js';
import { readServerConfiguration } from '../common/server-configuration.js';

const lookMs = 200;

/** @param dataDirectory of the node; the file lies beside it, so that nothing of it is in what the node stores */
export const cutFileOf = (dataDirectory: string): string => path.join(path.dirname(dataDirectory), 'cut');

/** @param flags settings of the server */
export async function runLocalNode(io: CommandIo, flags: readonly string[]): Promise<void> {
  const configuration = await readServerConfiguration(io, undefined, flags);
  const { runNode, SwitchedLinks: Switched } = await import('../../node/index.js');
  const file = cutFileOf(configuration.dataDir);
  let links: SwitchedLinks | undefined;
  let isCut = false;
  const look = setInterval(() => {
    if (existsSync(file) === isCut) return;
    isCut = !isCut;
    // Another process on its port: then it is tried again.
    links?.setCut(isCut).catch(() => (isCut = !isCut));
  }, lookMs);
  try {
    const code = await runNode(configuration, {
      makeLinks: (environment, linksConfiguration) => (links = new Switched(environment, linksConfiguration)),
    });
    if (code !== 0)
      throw Object.assign(new Error('the node did not stop cleanly; its log says why'), { code: 'STOP_FAILED' });
  } finally {
    clearInterval(look);
  }
}
