/** Finds the endpoint and the credentials of an Azure storage account in the environment, and authorizes requests. */
import { createHmac } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { totalBytes } from '../../lib/base/bytes.js';
import type { Clock } from '../../lib/base/ports/clock.js';
import { AccessTokens, formRequest, type TokenRequest, type Variables } from './access-tokens.js';
import type { Credentials, HttpStoreOptions } from './http-bucket.js';
import type { HttpClient, HttpRequest } from './http.js';
import type { AzureLocation } from './location.js';
import { ObjectStoreError } from './types.js';

const connectionVariable = 'AZURE_STORAGE_CONNECTION_STRING';
const tokenFileVariable = 'AZURE_FEDERATED_TOKEN_FILE';
const apiVersion = '2023-11-03';

/** A signature covers the values of these headers, in this order. */
const signedHeaders = [
  ...['content-encoding', 'content-language', 'content-length', 'content-md5', 'content-type', 'date'],
  ...['if-modified-since', 'if-match', 'if-none-match', 'if-unmodified-since', 'range'],
];

interface Secrets {
  /** Secrets without an account are used for every account. */
  readonly account: string | undefined;
  readonly key: string | undefined;
  readonly sas: string | undefined;
  readonly endpoint?: string;
}

const denied = (message: string): ObjectStoreError => new ObjectStoreError('DENIED', message);

/** @throws ObjectStoreError DENIED, which quotes no secret */
export function azureAccess(
  { account, endpoint }: AzureLocation,
  http: HttpClient,
  { clock, variables = process.env }: HttpStoreOptions,
): { readonly endpoint: string; readonly credentials: Credentials } {
  const secrets = secretsIn(variables).find((each) => (each.account || account) === account);
  const chosen = secretCredentials(account, secrets) ?? workloadIdentity(account, http, clock, variables);
  return {
    endpoint: endpoint ?? secrets?.endpoint ?? `https://${account}.blob.core.windows.net`,
    credentials: {
      authorize(request, signal) {
        const date = new Date(clock.wallMs()).toUTCString();
        const headers = { ...request.headers, 'x-ms-date': date, 'x-ms-version': apiVersion };
        return chosen.authorize({ ...request, headers }, signal);
      },
      forget: () => chosen.forget?.(),
    },
  };
}

function secretsIn(variables: Variables): Secrets[] {
  // A variable that was filled from a file often ends with a line break.
  const [connection, account, key, sas] = ['CONNECTION_STRING', 'ACCOUNT', 'KEY', 'SAS_TOKEN'].map((name) =>
    variables[`AZURE_STORAGE_${name}`]?.trim(),
  );
  return [...(connection ? [parseConnectionString(connection)] : []), { account, key, sas }];
}

function parseConnectionString(text: string): Secrets {
  const field = (name: string): string | undefined =>
    new RegExp(`(?:^|;)\\s*${name}=([^;]+)`, 'i').exec(text)?.[1]?.trim();
  const [account, key, sas, given] = ['AccountName', 'AccountKey', 'SharedAccessSignature', 'BlobEndpoint'].map(field);
  if (!(account || given) || !(key || sas))
    throw denied(`${connectionVariable} needs AccountName or BlobEndpoint, and AccountKey or SharedAccessSignature.`);
  const host = `${account}.blob.${field('EndpointSuffix') ?? 'core.windows.net'}`;
  const endpoint = baseUrl(connectionVariable, given ?? `${field('DefaultEndpointsProtocol') ?? 'https'}://${host}`);
  const { hostname, pathname } = new URL(endpoint);
  // The endpoint must not serve the location of another account, whose objects would silently go there.
  return { account: account ?? (pathname.slice(1) || hostname.split('.')[0]), key, sas, endpoint };
}

function baseUrl(variable: string, text: string): string {
  if (/^https?:\/\/[^?#@]+$/.test(text) && URL.canParse(text)) return text.replace(/\/$/, '');
  throw denied(`The address in ${variable} must be an http:// or https:// URL without parameters.`);
}

function secretCredentials(account: string, { key, sas }: Partial<Secrets> = {}): Credentials | undefined {
  if (key) {
    if (!/^[A-Za-z0-9+/]+=*$/.test(key))
      throw denied(`The key of the storage account ${account} is not base64. Copy it again from its access keys.`);
    return { authorize: (request) => signed(request, account, Buffer.from(key, 'base64')) };
  }
  if (!sas) return undefined;
  const query = sas.slice(sas.indexOf('?') + 1);
  if (!new URLSearchParams(query).has('sig'))
    throw denied(`The SAS of the storage account ${account} has no sig. Put it in quotes, because it has & in it.`);
  return { authorize: ({ url, ...rest }) => ({ ...rest, url: `${url}${url.includes('?') ? '&' : '?'}${query}` }) };
}

/** This follows "Authorize with Shared Key" in the REST reference of Azure Storage. */
function signed(request: HttpRequest, account: string, key: Uint8Array): HttpRequest {
  const { pathname, searchParams } = new URL(request.url);
  const { method, headers = {}, body = [] } = request;
  const values: Variables = { ...headers, 'content-length': String(totalBytes(body) || '') };
  const lines = (pairs: [string, string][]): string[] =>
    pairs.sort(([one], [other]) => (one < other ? -1 : 1)).map(([name, value]) => `${name.toLowerCase()}:${value}`);
  const text = [
    method,
    ...signedHeaders.map((name) => values[name] ?? ''),
    ...lines(Object.entries(headers).filter(([name]) => name.startsWith('x-ms-'))),
    `/${account}${pathname}`,
    ...lines([...searchParams]),
  ].join('\n');
  const signature = createHmac('sha256', key).update(text).digest('base64');
  return { ...request, headers: { ...headers, authorization: `SharedKey ${account}:${signature}` } };
}

function workloadIdentity(account: string, http: HttpClient, clock: Clock, variables: Variables): Credentials {
  const { [tokenFileVariable]: file, AZURE_TENANT_ID: tenant, AZURE_CLIENT_ID: client } = variables;
  if (!file || !tenant || !client) {
    throw denied(
      `There are no credentials for the storage account ${account}. Set AZURE_STORAGE_KEY, AZURE_STORAGE_SAS_TOKEN or ` +
        `${connectionVariable} with AccountName=${account}, or ${tokenFileVariable}, AZURE_TENANT_ID and AZURE_CLIENT_ID. ` +
        'AZURE_STORAGE_ACCOUNT must not name another account.',
    );
  }
  const authority = variables['AZURE_AUTHORITY_HOST'] || 'https://login.microsoftonline.com';
  const url = `${baseUrl('AZURE_AUTHORITY_HOST', authority)}/${encodeURIComponent(tenant)}/oauth2/v2.0/token`;
  return new AccessTokens(http, clock, async (): Promise<TokenRequest> => {
    // Kubernetes replaces the file before the token in it expires.
    const assertion = await readFile(file, 'utf8').catch(({ code }: NodeJS.ErrnoException) => {
      throw denied(`the file that ${tokenFileVariable} names cannot be read (${code})`);
    });
    const request = formRequest(url, {
      grant_type: 'client_credentials',
      scope: 'https://storage.azure.com/.default',
      client_id: client,
      client_assertion_type: 'urn:ietf:params:oauth:client-assertion-type:jwt-bearer',
      client_assertion: assertion.trim(),
    });
    return { ...request, advice: `check the federated credential of the identity ${client}` };
  });
}
