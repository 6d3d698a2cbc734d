/** Locates the Kubernetes API server and creates its client, for the agent and the operator. */
import { readFile } from 'node:fs/promises';
import path from 'node:path';
import { JsonApi } from './json-api.js';

export interface ApiAccess {
  readonly url: string;
  readonly tokenFile: string | undefined;
  readonly caFile: string | undefined;
}

const serviceAccount = '/var/run/secrets/kubernetes.io/serviceaccount';

/** Returns the configured API server, or else that of the pod in which this process runs. */
export function findApiServer(
  given: Partial<Readonly<Record<'apiServer' | 'tokenFile' | 'caFile', string | undefined>>>,
  environment: Readonly<Record<string, string | undefined>>,
): ApiAccess | undefined {
  const { KUBERNETES_SERVICE_HOST: host, KUBERNETES_SERVICE_PORT: port = '443' } = environment;
  const { apiServer, tokenFile, caFile } = given;
  const url = apiServer ?? (host ? `https://${host.includes(':') ? `[${host}]` : host}:${port}` : undefined);
  if (url === undefined) return undefined;
  // The pod's own token goes only to its own cluster.
  const ofAccount = (name: string): string | undefined => (apiServer ? undefined : path.join(serviceAccount, name));
  return { url, tokenFile: tokenFile ?? ofAccount('token'), caFile: caFile ?? ofAccount('ca.crt') };
}

export const isHttpUrl = (url: string): boolean => /^https?:\/\//.test(url) && URL.canParse(url);

export function kubernetesApi({ url: address, tokenFile, caFile }: ApiAccess): JsonApi {
  return new JsonApi(async () => {
    const url = new URL(address);
    // `kubectl proxy` needs no token, and none is sent unencrypted.
    if (url.protocol !== 'https:') return { url };
    // The token is read for each request, because the kubelet replaces it about every hour.
    const token = tokenFile === undefined ? undefined : (await readFile(tokenFile, 'utf8')).trim();
    return {
      url,
      headers: token === undefined ? {} : { authorization: `Bearer ${token}` },
      ca: caFile === undefined ? undefined : await readFile(caFile),
    };
  });
}
