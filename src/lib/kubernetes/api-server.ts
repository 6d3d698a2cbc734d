/** Where the Kubernetes API server is, and a client of it. The agent and the operator share both. */
import { readFile } from 'node:fs/promises';
import { request as requestPlain } from 'node:http';
import { request as requestTls } from 'node:https';
import path from 'node:path';
import { JsonApi } from './json-api.js';

export interface ApiAccess {
  readonly url: string;
  readonly tokenFile: string | undefined;
  readonly caFile: string | undefined;
}

const serviceAccount = '/var/run/secrets/kubernetes.io/serviceaccount';

/** The one that is given, or that of the pod in which this runs. */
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

export function kubernetesApi({ url, tokenFile, caFile }: ApiAccess): JsonApi {
  return new JsonApi(async (target) => {
    // `kubectl proxy` needs no token, and none is sent unencrypted.
    if (url.startsWith('http:')) return requestPlain(url, target);
    // Read for each request: the kubelet replaces the token about every hour.
    const token = tokenFile === undefined ? undefined : (await readFile(tokenFile, 'utf8')).trim();
    return requestTls(url, {
      ...target,
      headers: token === undefined ? {} : { authorization: `Bearer ${token}` },
      ca: caFile === undefined ? undefined : await readFile(caFile),
    });
  });
}
