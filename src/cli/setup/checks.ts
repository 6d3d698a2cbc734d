/** Checks the repository, the hosts and the given secrets before anything is written. */
import { lookup } from 'node:dns/promises';
import { readFile } from 'node:fs/promises';
import { parseEnv } from 'node:util';
import { secureBaseUrl } from '../../lib/base/address.js';
import { isLogboomError } from '../../lib/base/errors.js';
import { decodeTextFile } from '../../lib/base/text-file.js';
import { proxyNote } from '../../lib/platform/outgoing/proxy-rule.js';
import { smallFetch } from '../../lib/platform/outgoing/small-fetch.js';
import type { CommandContext } from '../common/context.js';
import { setHint, UsageError } from '../common/failure.js';
import type { Plan } from './contents.js';
import type { Endpoint } from './hosts.js';
import type { ClusterOptions } from './options.js';

const issuerTimeoutMs = 5000;

export const isBucket = (repository: string): boolean => /^(?!file:)[a-z][\w+.-]*:\/\//i.test(repository);

/** Returns the files that the options name, by their names in a node's folder. */
export async function readSecrets(options: ClusterOptions): Promise<Record<string, string>> {
  const { credentialsFile, oidcIssuer, oidcClientId, oidcClientSecretFile } = options;
  if (Object.keys(options).some((name) => name.startsWith('oidc')) && !(oidcIssuer && oidcClientId))
    throw new UsageError('sign-in needs both --oidc-issuer and --oidc-client-id');
  const secrets: Record<string, string> = {};
  if (oidcClientSecretFile !== undefined) secrets['oidc.secret'] = await readSecret(oidcClientSecretFile);
  if (credentialsFile !== undefined) {
    // systemd would ignore a line that begins with `export`.
    const lines = (await readSecret(credentialsFile)).split(/\r?\n/).map((line) => line.replace(/^\s*(export )?/, ''));
    const wrong = lines.findIndex((line) => !/^($|#|[A-Za-z_]\w*=)/.test(line));
    if (wrong >= 0)
      throw new UsageError(`line ${wrong + 1} of ${credentialsFile} is not NAME=VALUE, such as AWS_ACCESS_KEY_ID=...`);
    secrets['credentials.env'] = lines.join('\n');
  }
  return secrets;
}

export const warningsOfCredentials = (credentials = ''): string[] =>
  Object.keys(parseEnv(credentials))
    .filter((name) => /_(FILE|CREDENTIALS|CERTS)$/.test(name))
    .map((name) => `the file that ${name} names is not copied: put it on each node, for the user logboom to read`);

async function readSecret(file: string): Promise<string> {
  const text = decodeTextFile(await readFile(file));
  if (text.trim() === '') throw new UsageError(`${file} is empty`);
  return text;
}

/** A directory is not probed: it is on the nodes, and a probe would leave folders there that belong to the wrong user. */
export function requireUsableDirectory({ options: { repository, inPlace }, machines }: Plan, isShared: boolean): void {
  if (isBucket(repository)) return;
  if (!/^(\/|file:\/\/)/.test(repository))
    throw new UsageError(
      `--repository: ${JSON.stringify(repository)} is neither an absolute path nor a bucket, such as s3://bucket/prefix`,
    );
  if (machines.length > 1 && !inPlace && !isShared)
    throw new UsageError(
      `--repository: ${repository} is a directory, and each machine would have its own`,
      'Give a bucket. If all nodes mount one file system there, such as NFS, add --shared-directory.',
    );
}

/** Runs the probe with which a node opens its repository, and returns warnings. */
export async function checkBucket(context: CommandContext, url: string, credentials = ''): Promise<string[]> {
  if (!isBucket(url)) return [];
  context.note(`trying ${url}`);
  const { probeRepository } = await import('../../node/index.js');
  // The stores take credentials from the process's environment, where the user's own must not mix with the nodes'.
  const own = process.env;
  const others = Object.entries(own).filter(
    ([name]) => !/^(AWS_(?!EC2_METADATA_DISABLED|SDK_JS_)|AZURE_|GOOGLE_)/.test(name),
  );
  if (credentials !== '') process.env = { ...Object.fromEntries(others), ...parseEnv(credentials) };
  try {
    const clusters = await probeRepository(url, context.signal);
    if (clusters.length === 0) return [];
    return [
      `the repository has snapshots of cluster ${clusters.join(', ')}. To restore them, set the cluster up with the --partitions that it had, and run install.sh with --no-start: see docs/operate/restore.md`,
    ];
  } catch (error) {
    if (isLogboomError(error))
      setHint(
        error,
        'Check --repository and --credentials-file. If only the nodes can use the bucket, add --skip-checks.',
      );
    throw error;
  } finally {
    process.env = own;
  }
}

/** Returns only warnings, because the nodes may have a route or a CA that this machine lacks. */
export async function checkIssuer(context: CommandContext, issuer: string | undefined): Promise<string[]> {
  if (issuer === undefined) return [];
  context.note(`trying ${issuer}`);
  const url = new URL('.well-known/openid-configuration', secureBaseUrl(issuer));
  const signal = AbortSignal.timeout(issuerTimeoutMs);
  try {
    const response = await smallFetch(url, { method: 'GET', headers: {}, signal });
    if (!response.ok) throw new Error(`status ${response.status}`);
    const { issuer: named } = (await response.json()) as { readonly issuer: string };
    if (secureBaseUrl(named) !== secureBaseUrl(issuer)) throw new Error(`it calls itself ${JSON.stringify(named)}`);
    return [];
  } catch (error) {
    const { message, code } = error as NodeJS.ErrnoException;
    return [
      `${url.href}: ${signal.aborted ? 'no answer in time' : message || code}${proxyNote(url, error)}. Check oidc.issuer, and for a private CA oidc.caFile, in each node's logboom.yaml`,
    ];
  }
}

/** Returns only warnings, because the nodes may know names that this machine does not. */
export async function checkHosts(endpoints: readonly Endpoint[]): Promise<string[]> {
  const answers = await Promise.allSettled(endpoints.map(({ host }) => lookup(host)));
  return endpoints
    .filter((_, index) => answers[index]?.status === 'rejected')
    .map(({ host }) => `this machine finds no address for ${host}; nodes, agents and clients must find one`);
}
