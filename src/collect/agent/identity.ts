import { createHash } from 'node:crypto';
import { stateFilesIn } from './common/state-files.js';

const fileName = 'identity.json';
const identityBytesMax = 100;
const nameBytesMax = 80;

/**
 * Returns the producer id under which the server keeps this agent's checkpoints. The id is derived from the name and
 * the directory's path, so an agent that lost its state directory finds them again. A stored id takes precedence, so a
 * renamed machine finds them too.
 */
export async function loadIdentity(stateDirectory: string, name: string): Promise<string> {
  const identity = (await storedIdentity(stateDirectory)) ?? deriveIdentity(stateDirectory, name);
  await keepIdentity(stateDirectory, identity);
  return identity;
}

/** Stores the identity durably, unless it is already stored. */
export async function keepIdentity(stateDirectory: string, identity: string): Promise<void> {
  if ((await storedIdentity(stateDirectory)) === identity) return;
  await stateFilesIn(stateDirectory).replace(fileName, `${JSON.stringify({ formatVersion: 1, identity })}\n`);
}

/** A damaged file counts as a lost one. */
async function storedIdentity(stateDirectory: string): Promise<string | undefined> {
  const text = await stateFilesIn(stateDirectory).read(fileName);
  try {
    const { identity } = JSON.parse(text ?? '{}') as { identity?: unknown };
    const isValid = typeof identity === 'string' && identity !== '' && Buffer.byteLength(identity) <= identityBytesMax;
    return isValid ? identity : undefined;
  } catch {
    return undefined;
  }
}

/** This derivation must never change, or agents that lose their state directory would resend everything. */
function deriveIdentity(stateDirectory: string, name: string): string {
  const hash = createHash('sha256').update(`${name}\0${stateDirectory}`).digest('hex').slice(0, 12);
  const characters = [...name];
  while (Buffer.byteLength(characters.join('')) > nameBytesMax) characters.pop();
  return `${characters.join('')}-${hash}`;
}
