import { createReadStream } from 'node:fs';
import { LogboomError } from '../../lib/base/errors.js';

const fileBytesMax = 1 << 20;

/** Reads a configuration file, which may be a pipe. @throws LogboomError CONFIGURATION_INVALID */
export async function readSmallFile(file: string): Promise<Buffer> {
  const chunks: Buffer[] = [];
  try {
    for await (const chunk of createReadStream(file, { end: fileBytesMax })) chunks.push(chunk as Buffer);
  } catch (error) {
    throw new LogboomError('CONFIGURATION_INVALID', `${file} cannot be read: ${(error as Error).message}`);
  }
  const bytes = Buffer.concat(chunks);
  if (bytes.length <= fileBytesMax) return bytes;
  throw new LogboomError('CONFIGURATION_INVALID', `${file} is larger than 1MiB; is it the right file?`);
}
