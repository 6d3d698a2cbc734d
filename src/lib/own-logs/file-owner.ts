/** Decides which file a node or agent writes, so that none touches another's on a shared volume. */
import { appendFile, mkdir, readFile, stat } from 'node:fs/promises';
import path from 'node:path';
import type { OwnLogFileOptions } from './writer-protocol.js';

export interface OwnFile {
  readonly file: string;
  /** The name of the other node or agent that owns the configured file, if any. */
  readonly owner?: string;
}

/**
 * A path without `{name}` belongs to the first node or agent that used it. The others put their names before its
 * extension.
 */
export async function findOwnFile(options: OwnLogFileOptions): Promise<OwnFile> {
  const name = encodeURIComponent(options.name);
  const file = options.file.replaceAll('{name}', name);
  const { dir, base, name: stem, ext } = path.parse(file);
  const stats = await stat(file).catch(() => undefined);
  if (stats?.isFile() === false)
    throw new Error(`${file} is not a regular file; set log.file to one, such as /var/log/logboom/{name}.log`);
  await mkdir(dir, { recursive: true });
  if (file !== options.file) return { file };

  const claims = path.join(dir, `.${base}.owner`);
  // When two start at once, both append a claim, and the first line decides.
  const firstClaim = async (): Promise<string> =>
    (await readFile(claims, { encoding: 'utf8', flag: 'a+' })).split('\n')[0] ?? '';
  if ((await firstClaim()) === '') await appendFile(claims, `${name}\n`);
  const owner = await firstClaim();
  return owner === name ? { file } : { file: path.join(dir, `${stem}.${name}${ext}`), owner };
}
