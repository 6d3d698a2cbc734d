import { existsSync, readdirSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { hasTrace } from '../../../cluster-sim/erasure/unpacked.js';
import { eventually } from '../../support/patience.js';

/** The files that have the text, however it is compressed. A file that vanishes meanwhile may have been renamed, so the search begins again. */
export function filesWith(text: string, directories: readonly string[]): Promise<string[]> {
  return eventually(() =>
    directories
      .filter(existsSync)
      .flatMap((directory) => readdirSync(directory, { recursive: true, withFileTypes: true }))
      .filter((entry) => entry.isFile())
      .map(({ parentPath, name }) => path.join(parentPath, name))
      .filter((file) => hasTrace(readFileSync(file), text)),
  );
}
