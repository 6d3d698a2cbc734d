/**
 * Checkpoints are stored on the server, and hold the text of unfinished records. That text cannot be masked yet, since a secret may be
 * incomplete. So it is encrypted if the pipeline drops or masks, or if the server masks the topic. The key stays in the state directory.
 *
 *     outlined  = version(5) length(4 bytes, little-endian) outline encrypted
 *     encrypted = version(3) nonce(12 bytes) tag(16 bytes) state in AES-256-GCM
 *
 * The outline is the state without its text. It shows an agent that has lost the key which lines continue that text.
 * Release 0.3.0 wrote `encrypted` alone.
 */
import { createCipheriv, createDecipheriv, randomBytes } from 'node:crypto';
import type { StateFiles } from '../common/state-files.js';

const version = 3;
const outlinedVersion = 5;
const outlineStart = 5;
const nonceEnd = 13;
const tagEnd = 29;
const keyFile = 'checkpoint.key';

export const newStateKey = (): Buffer => randomBytes(32);

export async function readStateKey(files: StateFiles): Promise<Buffer | undefined> {
  const key = Buffer.from((await files.read(keyFile)) ?? '', 'hex');
  return key.length === 32 ? key : undefined;
}

export async function createStateKey(files: StateFiles): Promise<Buffer> {
  const key = newStateKey();
  await files.replace(keyFile, `${key.toString('hex')}\n`);
  return key;
}

export const isEncrypted = (state: Buffer): boolean => state[0] === version || state[0] === outlinedVersion;

export function outlineIn(state: Buffer): Buffer | undefined {
  if (state[0] !== outlinedVersion || state.length < outlineStart) return undefined;
  return state.subarray(outlineStart, outlineStart + state.readUInt32LE(1));
}

export function encryptState(state: Buffer, outline: Buffer, key: Buffer): Buffer {
  const nonce = randomBytes(nonceEnd - 1);
  const cipher = createCipheriv('aes-256-gcm', key, nonce);
  // The result is long-lived, so it must not pin a pooled buffer.
  const outlined = Buffer.allocUnsafeSlow(outlineStart + outline.length + tagEnd + state.length);
  outlined[0] = outlinedVersion;
  outlined.writeUInt32LE(outline.length, 1);
  const encrypted = outlined.subarray(outlineStart + outline.copy(outlined, outlineStart));
  encrypted[0] = version;
  nonce.copy(encrypted, 1);
  cipher.update(state).copy(encrypted, tagEnd);
  cipher.final();
  cipher.getAuthTag().copy(encrypted, nonceEnd);
  return outlined;
}

/**
 * Returns an unencrypted state unchanged.
 * @throws Error if the key is wrong or missing
 */
export function decryptState(saved: Buffer, key: Buffer | undefined): Buffer {
  if (!isEncrypted(saved)) return saved;
  const outline = outlineIn(saved);
  const state = outline ? saved.subarray(outlineStart + outline.length) : saved;
  try {
    const decipher = createDecipheriv('aes-256-gcm', key ?? Buffer.alloc(32), state.subarray(1, nonceEnd), {
      authTagLength: tagEnd - nonceEnd,
    });
    decipher.setAuthTag(state.subarray(nonceEnd, tagEnd));
    return Buffer.concat([decipher.update(state.subarray(tagEnd)), decipher.final()]);
  } catch (cause) {
    throw new Error(`it is encrypted, and the state directory no longer has its ${keyFile}`, { cause });
  }
}
