/** Nodes on which the group `developers` may read `web`, and `logboom login` against them. */
import { PassThrough } from 'node:stream';
import { expect } from 'vitest';
import type { Clock } from '../../../../src/lib/base/ports/clock.js';
import { runHere, type CommandResult } from '../../../cli/command-runner.js';
import { eventually } from '../../../support/patience.js';
import { tokensFileOf } from '../../../support/secured-node.js';
import { temporaryDirectory } from '../../../support/temporary-directory.js';
import { startTestNode, type TestNode } from '../../../support/test-node.js';
import { writeFile } from 'node:fs/promises';
import path from 'node:path';

export const consoleUrlAt = (port: number): string => `http://127.0.0.1:${port + 3}`;

export async function startSignInNode(port: number, flags: readonly string[], clock?: Clock): Promise<TestNode> {
  const file = path.join(await temporaryDirectory(), 'tokens.json');
  const grants = [{ streams: ['*', 'logboom.audit'], rights: ['append', 'read', 'admin'] }] as const;
  await writeFile(file, tokensFileOf({ ops: { token: 'ops-secret', grants, cluster: ['admin', 'access'] } }));
  return startTestNode({
    flags: [`--port=${port}`, '--partitions=1', '--api-enabled', `--security-tokens-file=${file}`, ...flags],
    start: { environment: { ...(clock && { clock }) } },
  });
}

/** Runs a command as the administrator, and returns its output. */
export async function administer({ node }: TestNode, line: string, stdin = ''): Promise<string> {
  const env = { LOGBOOM_ADDRESS: node.addresses.grpc, LOGBOOM_TOKEN: 'ops-secret' };
  const { code, text, errors } = await runHere(line.split(' '), { env, stdin });
  expect(code, errors).toBe(0);
  return text;
}

export async function addRoleAndRecords(node: TestNode): Promise<void> {
  await eventually(() => administer(node, 'role set readers --group developers --grant read:web'));
  for (const topic of ['web', 'billing']) await administer(node, `append ${topic}`, `line of ${topic}\n`);
}

/** It retries as a sender does, because a node whose copy of the tokens is a few seconds old calls no token invalid. */
export function statusOfRead(url: string, token: string, topic = 'web'): Promise<number> {
  return eventually(async () => {
    const response = await fetch(`${url}/v1/topics/${topic}/records`, {
      headers: { authorization: `Bearer ${token}` },
    });
    expect(await response.text()).not.toContain('ACCESS_UNAVAILABLE');
    return response.status;
  });
}

/** @param follow opens the link, and returns what is to be pasted */
export async function login(
  url: string,
  env: Record<string, string>,
  follow: (link: string) => Promise<string>,
): Promise<CommandResult> {
  const stdin = new PassThrough();
  let shown = '';
  const result = runHere(['login', url], {
    env: { BROWSER: 'true', ...env },
    stdin,
    onError: (text) => (shown += text),
  });
  await eventually(() => expect(shown).toContain('Open this link'));
  stdin.write(await follow(/http\S+/.exec(shown)![0]));
  return result;
}
