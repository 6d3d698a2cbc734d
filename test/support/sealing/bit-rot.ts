import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';

export function filesBelow(directory: string): string[] {
  const entries = readdirSync(directory, { recursive: true, withFileTypes: true });
  return entries.filter((entry) => entry.isFile()).map((entry) => path.join(entry.parentPath, entry.name));
}

/** Changes one byte of a value that is large enough to have a file of its own. Returns a function that undoes this. */
export function rot(dataDirectory: string, value: string): () => void {
  const [blob] = filesBelow(path.join(dataDirectory, 'partitions', '1')).filter((file) =>
    readFileSync(file).includes(value),
  );
  const intact = readFileSync(blob!);
  const bytes = Buffer.from(intact);
  bytes.write('R', bytes.indexOf(value));
  writeFileSync(blob!, bytes);
  return () => writeFileSync(blob!, intact);
}
