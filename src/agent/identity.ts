import { createHash } from 'node:crypto';
import { open, readFile, rename } from 'node:fs/promises';
import path from 'node:path';

const identityBytesMax = 100;
const nameBytesMax = 80;

/**
 * The producer id under which the server keeps this agent's checkpoints. It follows from the name and the directory's path,
 * so an agent that lost its state directory finds them again. A stored one holds, so a renamed machine does too.
 */
export async function loadIdentity(stateDirectory: string, name: string): Promise<string> {
  const identity = (await storedIdentity(stateDirectory)) ?? deriveIdentity(stateDirectory, name);
  await keepIdentity(stateDirectory, identity);
  return identity;
}

/** Stores it durably, unless it is there. */
export async function keepIdentity(stateDirectory: string, identity: string): Promise<void> {
  if ((await storedIdentity(stateDirectory)) === identity) return;
  const file = fileIn(stateDirectory);
  const handle = await open(`${file}.new`, 'w');
  try {
    await handle.writeFile(`${JSON.stringify({ formatVersion: 1, identity })}\n`);
    await handle.sync();
  } finally {
    await handle.close();
  }
  await rename(`${file}.new`, file);
}

function fileIn(stateDirectory: string): string {
  return path.join(stateDirectory, 'identity.json');
}

/** A damaged file counts as a lost one. */
async function storedIdentity(stateDirectory: string): Promise<string | undefined> {
  try {
    const { identity } = (JSON.parse(await readFile(fileIn(stateDirectory), 'utf8')) ?? {}) as { identity?: unknown };
    const isValid = typeof identity === 'string' && identity !== '' && Buffer.byteLength(identity) <= identityBytesMax;
    return isValid ? identity : undefined;
  } catch (error) {
    if (error instanceof SyntaxError || (error as NodeJS.ErrnoException).code === 'ENOENT') return undefined;
    throw error;
  }
}

/** Never to be changed: agents that lose their state directory would send everything again. */
function deriveIdentity(stateDirectory: string, name: string): string {
  const hash = createHash('sha256').update(`${name}\0${stateDirectory}`).digest('hex').slice(0, 12);
  const characters = [...name];
  while (Buffer.byteLength(characters.join('')) > nameBytesMax) characters.pop();
  return `${characters.join('')}-${hash}`;
}
