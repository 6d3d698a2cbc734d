/** A node with tokens and sign-in, and the definitions that the fixtures `secured-*` and the surface give it. */
import { readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { expect } from 'vitest';
import type { LogboomClient } from '../../../src/client/index.js';
import { freeDevPorts } from '../../integration/support/free-ports.js';
import { ServerHost, type Settings } from '../../integration/support/server-process.js';
import { temporaryDirectory } from '../../integration/support/temporary-directory.js';
import { TestProvider } from '../../services/access/sign-in/provider.js';
import { consoleUrlAt } from '../../services/access/sign-in/support.js';
import { tokensFileOf } from '../../support/secured-node.js';
import { today, type Build } from './build.js';
import { fixtureSettings, lineOf, recordsOf } from './contents.js';

export interface RecordedSecured {
  /** The result of `readSecured`. */
  readonly state: object;
  readonly tokens: Readonly<Record<'ci' | 'revoked' | 'person' | 'renewal', string>>;
  /** The times of the samples that wait for remote write. */
  readonly unsentTimesMs: readonly number[];
  readonly writtenUnixMs: number;
}

export const adminToken = 'ops-secret';

export const dashboards = `
dashboards:
  - name: Shop
    description: Look here first.
    from: 6h
    locked: true
    panels:
      - { title: Errors, show: count, width: 1, topic: web, query: 'level:error', where: [status=502, label.host=web-1] }
      - { title: Latency, topic: web, graph: duration_ms }
searches:
  - { name: Failed, show: list, query: status>=500, columns: [status, path], oldest_first: true }
`;

export const ingestRules = `
rules:
  - name: apps
    topics: [web, 'app-*']
    drop: [healthz, { where: { level: [debug, trace] } }]
    mask: ['password=(?<value>[a-z0-9]+)', { pattern: '[0-9]{16}', with: '[card]' }]
    route: [{ where: { kind: audit }, to: security }, { to: 'team-{team}' }]
    maxTopics: 1
`;

export function fileWith(text: string, name = 'shop.yaml'): string {
  const file = path.join(temporaryDirectory(), name);
  writeFileSync(file, text);
  return file;
}

/** The provider gives a refresh token only with these settings, but release 0.4.0 refuses `parameters`. */
function refreshSettings(build: Build): Settings {
  const isKnown = readFileSync(build.path('docs/reference/configuration.md'), 'utf8').includes('`oidc.parameters`');
  return isKnown ? { scopes: 'openid email profile offline_access', parameters: { prompt: 'consent' } } : {};
}

export async function securedNode(
  settings: Settings,
  build: Build = today,
): Promise<{ node: ServerHost; provider: TestProvider }> {
  const port = await freeDevPorts();
  const consoleUrls = [consoleUrlAt(port)];
  const provider = await TestProvider.start(consoleUrls);
  const grants = [{ streams: '*', rights: ['append', 'read', 'admin'] }] as const;
  const tokens = tokensFileOf({ ops: { token: adminToken, grants, cluster: ['admin', 'access', 'alerts'] } });
  const secured = {
    api: { enabled: true },
    security: { tokensFile: fileWith(tokens, 'tokens.json'), auditReads: true },
    oidc: {
      issuer: provider.issuer,
      clientId: 'logboom',
      clientSecretFile: provider.secretFile,
      consoleUrls,
      ...refreshSettings(build),
    },
  };
  const node = await ServerHost.make({ ...fixtureSettings, ...secured, ...settings }, { port });
  node.program = build.server;
  return { node, provider };
}

/** Posts JSON to the HTTP API as the administrator. The request must succeed. */
export async function post({ port }: ServerHost, route: string, body: object): Promise<Record<string, string>> {
  const response = await fetch(`${consoleUrlAt(port)}${route}`, {
    method: 'POST',
    headers: { 'content-type': 'application/json', authorization: `Bearer ${adminToken}` },
    body: JSON.stringify(body),
  });
  const text = await response.text();
  expect(response.status, text).toBe(200);
  return JSON.parse(text) as Record<string, string>;
}

export const signInStep = (node: ServerHost, step: string, fields: object = {}): Promise<Record<string, string>> =>
  post(node, `/v1/sign-in/${step}`, { console_url: consoleUrlAt(node.port), ...fields });

/** Signs in as dev@example.com of the group `developers`, and returns the answer with the tokens. */
export async function signIn(node: ServerHost, provider: TestProvider): Promise<Record<string, string>> {
  const { url = '', flow_token } = await signInStep(node, 'start');
  return signInStep(node, 'finish', { flow_token, response: await provider.visit(url) });
}

/** Reads the system streams and the audit as JSON, without the fields that a restore changes. */
export async function readSecured(client: LogboomClient): Promise<object> {
  const { groups } = await client.alerts.rules({ withoutAlerts: true });
  const state = {
    tokens: await client.access.listTokens(),
    roles: await client.access.listRoles(),
    users: await client.access.listUsers(),
    views: [await client.views.get('dashboard', 'Shop'), await client.views.get('search', 'Failed')],
    ingestRules: await client.ingestRules.list(),
    rules: groups.flatMap(({ rules }) => rules.map(({ rule, kind }) => ({ rule, kind }))),
    owned: await client.owners.list(),
    // These topics grow, and an object may have more keys than the one that it must match.
    changes: { ...(await recordsOf(client, 'logboom.audit')).map(lineOf) },
    reads: { ...(await recordsOf(client, 'logboom.audit.reads')).map(lineOf) },
  };
  return JSON.parse(JSON.stringify(state, (key, value: unknown) => (key === 'signIns' ? undefined : value))) as object;
}
