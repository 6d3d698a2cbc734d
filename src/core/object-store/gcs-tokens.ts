/**
 * Requests access tokens for Google Cloud, with the key file in GOOGLE_APPLICATION_CREDENTIALS or else from the metadata
 * server.
 */
import { sign } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import type { Clock } from '../../lib/base/ports/clock.js';
import { formRequest, type TokenRequest, type Variables } from './access-tokens.js';
import { ObjectStoreError } from './types.js';

const fileVariable = 'GOOGLE_APPLICATION_CREDENTIALS';
const scope = 'https://www.googleapis.com/auth/devstorage.read_write';
const usualTokenUrl = 'https://oauth2.googleapis.com/token';
const metadataPath = '/computeMetadata/v1/instance/service-accounts/default/token';
const metadataAdvice = `outside Google Cloud, set ${fileVariable} to the key file of a service account`;

export async function googleTokenRequest(clock: Clock, variables: Variables = process.env): Promise<TokenRequest> {
  const file = variables[fileVariable];
  if (!file) {
    const url = `http://${variables['GCE_METADATA_HOST'] || 'metadata.google.internal'}${metadataPath}`;
    return { method: 'GET', url, headers: { 'metadata-flavor': 'Google' }, advice: metadataAdvice };
  }
  try {
    const key = JSON.parse(await readFile(file, 'utf8')) as Variables;
    const url = new URL(key['token_uri'] ?? usualTokenUrl).href;
    return { ...formRequest(url, grantOf(key, url, clock)), advice: `check ${file} and this machine's clock` };
  } catch (error) {
    // The parser's message would quote the file.
    const cause = error instanceof SyntaxError ? 'it is not JSON' : (error as Error).message;
    throw new ObjectStoreError('DENIED', `${fileVariable} names ${file}, which cannot be used: ${cause}`);
  }
}

function grantOf(key: Variables, audience: string, clock: Clock): Record<string, string> {
  const field = (name: string): string => {
    const value = key[name];
    if (typeof value !== 'string') throw new Error(`it has no ${name}`);
    return value;
  };
  const type = field('type');
  if (type === 'authorized_user') {
    const fields = ['client_id', 'client_secret', 'refresh_token'].map((name) => [name, field(name)] as const);
    return { grant_type: 'refresh_token', ...Object.fromEntries(fields) };
  }
  if (type !== 'service_account')
    throw new Error(`its type is ${type}, and only service_account and authorized_user are supported`);
  // RFC 7523: the account signs its own claim.
  const issued = Math.floor(clock.wallMs() / 1000);
  const claim = { iss: field('client_email'), scope, aud: audience, iat: issued, exp: issued + 3600 };
  const signed = [{ alg: 'RS256', typ: 'JWT' }, claim]
    .map((part) => Buffer.from(JSON.stringify(part)).toString('base64url'))
    .join('.');
  const signature = sign('sha256', Buffer.from(signed), field('private_key')).toString('base64url');
  return { grant_type: 'urn:ietf:params:oauth:grant-type:jwt-bearer', assertion: `${signed}.${signature}` };
}
