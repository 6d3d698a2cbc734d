import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { decodeTable, tablePathOf, type FileTable } from '../../../../src/services/query/index/file-table.js';

/** Returns the tables of the derived files in a data directory, whether they are in use or not. */
export function derivedFilesIn(directory: string): FileTable[] {
  const folder = `${directory}/search-index/0-0-0`;
  const names = existsSync(folder) ? readdirSync(folder).filter((name) => name.endsWith('.seg')) : [];
  return names.flatMap((name) => {
    try {
      return decodeTable(`${folder}/${name}`, readFileSync(tablePathOf(`${folder}/${name}`), 'utf8')) ?? [];
    } catch {
      // The indexer is writing or deleting the file.
      return [];
    }
  });
}
