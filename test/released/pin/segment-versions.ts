import { readFileSync } from 'node:fs';
import { readDirectory } from '../../../src/services/query/segment/directory.js';
import { bytesInMemory, PartFile } from '../../../src/services/query/segment/part-file.js';

export function derivedVersionOf(name: string): number {
  const file = new PartFile(bytesInMemory(readFileSync(name)));
  return readDirectory(file.read(file.directoryPart)).derivedVersion;
}

/** The format is the last word but one of a segment's trailer. */
export function formatOf(name: string): number {
  const bytes = readFileSync(name);
  return bytes.readUInt32BE(bytes.length - 8);
}
