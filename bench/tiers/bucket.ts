/** The S3 server of the tests, behind a proxy that makes it as slow to answer as a cloud's. */
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync } from 'node:fs';
import path from 'node:path';
import { freePorts } from '../../test/integration/support/free-ports.js';
import { LaunchedProcess } from '../../test/support/processes/launcher.js';
import type { Traffic } from './proxy.js';

export interface Bucket {
  /** For a node's `--snapshots-repository`. */
  urlOf(prefix: string): string;
  traffic(): Promise<Traffic>;
}

const name = 'logboom-bench';
const keys = { id: 'logboom', secret: 'not-a-secret-but-a-key' };

/** It runs until this process ends. The nodes get its credentials through the environment. */
export async function startBucket(program: string, directory: string, delayMs: number): Promise<Bucket> {
  const port = await freePorts(1);
  mkdirSync(path.join(directory, name), { recursive: true });
  const flags = ['--quiet', '--port', `127.0.0.1:${port}`, '--health', '/health'];
  const env = { ROOT_ACCESS_KEY: keys.id, ROOT_SECRET_KEY: keys.secret };
  const server = new LaunchedProcess([program, ...flags, 'posix', directory], { env, showsLog: true });
  await server.untilReady(`http://127.0.0.1:${port}/health`);
  const proxy = fork(path.join(import.meta.dirname, 'proxy.ts'), [String(port), String(delayMs)]);
  const told = async (): Promise<Traffic> => (await once(proxy, 'message'))[0] as Traffic;
  const endpoint = `http://127.0.0.1:${(await told()).port}`;
  Object.assign(process.env, {
    AWS_ACCESS_KEY_ID: keys.id,
    AWS_SECRET_ACCESS_KEY: keys.secret,
    AWS_EC2_METADATA_DISABLED: 'true',
  });
  return {
    urlOf: (prefix) => `s3://${name}/${prefix}?region=us-east-1&endpoint=${endpoint}&path-style=true`,
    traffic() {
      proxy.send('totals');
      return told();
    },
  };
}
