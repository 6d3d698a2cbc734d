/** Appends from a pod, through the Service, while something is done to the cluster. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { repository, tags } from './images.js';
import { eventually } from './release.js';
import type { Release } from './release.js';

interface Result {
  readonly topic: string;
  readonly sent: number;
  readonly failed: number;
  readonly longestMs: number;
}

/** A pod of the project's image that runs one command. */
export function podOf(name: string, command: readonly string[], container = {}, spec = {}, labels = {}): string {
  const image = { image: `${repository}:${tags[0]}`, imagePullPolicy: 'Never' };
  const containers = [{ name: 'main', ...image, command, ...container }];
  const whole = { restartPolicy: 'Never', terminationGracePeriodSeconds: 0, containers, ...spec };
  return JSON.stringify({ apiVersion: 'v1', kind: 'Pod', metadata: { name, labels }, spec: whole });
}

/** Fails unless every append succeeded, and is stored once and in order. Answers how many they were. */
export async function withAppends(release: Release, name: string, work: () => Promise<void>): Promise<string> {
  const variables = {
    LOGBOOM_ADDRESS: `logboom.${release.namespace}.svc:7400`,
    LOGBOOM_TLS_CA: '/secrets/ca.crt',
    LOGBOOM_TOKEN_FILE: '/secrets/token',
    PREFIX: name,
  };
  const script = readFileSync(path.join(import.meta.dirname, 'appender.mjs'), 'utf8');
  const sources = ['logboom-ca', 'logboom-admin'].map((secret) => ({ secret: { name: secret } }));
  const pod = podOf(
    name,
    ['node', '--input-type=module', '--eval', script],
    {
      env: Object.entries(variables).map(([key, value]) => ({ name: key, value })),
      volumeMounts: [{ name: 'secrets', mountPath: '/secrets' }],
    },
    { volumes: [{ name: 'secrets', projected: { sources } }] },
  );
  await release.kubectl('apply -f -', pod);
  const output = (): Promise<string> => release.kubectl(`logs ${name}`);
  await eventually('the first appends', output, (said) => said.includes('appending'));
  await work();
  // The command may end with its container.
  await release.kubectl(`exec ${name} -- touch /tmp/stop`).catch(() => {});
  const said = await eventually('the last appends', output, (text) => text.endsWith('}]'));
  const results = JSON.parse(said.slice(said.lastIndexOf('\n') + 1)) as Result[];
  assert.deepEqual(
    results.map(({ failed }) => failed),
    [0, 0, 0],
    `appends have failed:\n${said}`,
  );
  for (const { topic, sent } of results) {
    const stored = (await release.logboom(`read ${topic} -o raw`)).split('\n').map(Number);
    assert.deepEqual(stored, [...Array.from({ length: sent }).keys()], `the records of ${topic}`);
  }
  await release.kubectl(`delete pod ${name}`);
  const sent = results.reduce((sum, result) => sum + result.sent, 0);
  const slowest = results.map(({ topic, longestMs }) => `${topic} ${longestMs} ms`).join(', ');
  return `${sent} appends, none failed; the slowest: ${slowest}`;
}
