import { LogboomError } from '../../lib/base/errors.js';
import { readSmallFile } from '../../server/pipelines/small-file.js';
import { expandHome } from './home-paths.js';
import type { CommandIo } from './io.js';

/**
 * Reads a file, or standard input for `-`. The returned name is for messages. @throws LogboomError
 * CONFIGURATION_INVALID
 */
export async function readFileArgument(file: string, io: CommandIo): Promise<{ name: string; bytes: Buffer }> {
  if (file !== '-') return { name: file, bytes: await readSmallFile(expandHome(file, io.env)) };
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of io.stdin as AsyncIterable<Buffer>) {
    chunks.push(chunk);
    bytes += chunk.length;
    if (bytes > 2 ** 20) throw new LogboomError('CONFIGURATION_INVALID', 'standard input is larger than 1MiB');
  }
  return { name: 'standard input', bytes: Buffer.concat(chunks) };
}
