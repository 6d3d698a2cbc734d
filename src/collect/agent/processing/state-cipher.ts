/**
 * Checkpoints are stored on the server, and hold the text of unfinished records. That text cannot be masked yet, since a secret may be
 * incomplete. So a pipeline that drops or masks encrypts it, with a key that stays in the state directory.
 *
 *     encrypted = version(3) nonce(12 bytes) tag(16 bytes) state in AES-256-GCM
 */
import { createCipheriv, createDecipheriv, randomBytes } from 'node:crypto';
import type { StateFiles } from '../common/state-files.js';

const version = 3;
const [nonceEnd, tagEnd] = [13, 29];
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

export const isEncrypted = (state: Buffer): boolean => state[0] === version;

export function encryptState(state: Buffer, key: Buffer): Buffer {
  const nonce = randomBytes(nonceEnd - 1);
  const cipher = createCipheriv('aes-256-gcm', key, nonce);
  // The result is long-lived, so it must not pin a pooled buffer.
  const encrypted = Buffer.allocUnsafeSlow(tagEnd + state.length);
  encrypted[0] = version;
  nonce.copy(encrypted, 1);
  cipher.update(state).copy(encrypted, tagEnd);
  cipher.final();
  cipher.getAuthTag().copy(encrypted, nonceEnd);
  return encrypted;
}

/**
 * Returns an unencrypted state unchanged.
 * @throws Error if the key is wrong or missing
 */
export function decryptState(state: Buffer, key: Buffer | undefined): Buffer {
  if (!isEncrypted(state)) return state;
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
