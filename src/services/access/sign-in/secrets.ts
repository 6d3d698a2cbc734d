/** Makes the secrets of a sign-in, and encrypts what the cluster stores under them. */
import { createHmac, randomBytes } from 'node:crypto';
import { CompactEncrypt, compactDecrypt, errors } from 'jose';

export const newSecret = (): string => randomBytes(32).toString('base64url');

/** The result reveals neither the secret nor what is derived from it for another purpose. */
export const derive = (secret: string, purpose: string): string =>
  createHmac('sha256', secret).update(purpose).digest('base64url');

const keyOf = (secret: string): Buffer => Buffer.from(derive(secret, 'encryption'), 'base64url');

export function encrypt<Value>(secret: string, value: Value): Promise<string> {
  return new CompactEncrypt(Buffer.from(JSON.stringify(value)))
    .setProtectedHeader({ alg: 'dir', enc: 'A256GCM' })
    .encrypt(keyOf(secret));
}

/** Returns undefined if the text was encrypted under another secret. */
export async function decrypt<Value>(secret: string, text: string): Promise<Value | undefined> {
  try {
    const { plaintext } = await compactDecrypt(text, keyOf(secret));
    return JSON.parse(new TextDecoder().decode(plaintext)) as Value;
  } catch (error) {
    if (error instanceof errors.JWEDecryptionFailed) return undefined;
    throw error;
  }
}
