import { readFileSync } from 'node:fs';
import { LogboomClient } from '../../../src/client/index.js';
import { runHere } from '../../cli/command-runner.js';
import type { TestNode } from '../../support/test-node.js';

const page = readFileSync(new URL('../../../docs/send/ingest-rules.md', import.meta.url), 'utf8');
export const manualFile = /```yaml\n(.*?)```/s.exec(page)![1]!;

export const command = ({ node }: TestNode, line: string, stdin = '') =>
  runHere(line.split(' '), { env: { LOGBOOM_ADDRESS: node.addresses.grpc, LOGBOOM_TOKEN: 'admin' }, stdin });

export async function post({ node }: TestNode, body: string, query = '', token = 'admin'): Promise<object> {
  const headers = { authorization: `Bearer ${token}` };
  const response = await fetch(`${node.addresses.api}/v1/topics/logs/records?${query}`, {
    method: 'POST',
    headers,
    body,
  });
  return { status: response.status, ...((await response.json()) as object) };
}

export async function textsOf({ node }: TestNode, topic: string): Promise<string[]> {
  const client = new LogboomClient({ address: node.addresses.grpc, token: 'admin' });
  try {
    const texts: string[] = [];
    for await (const record of client.readTopic(topic)) texts.push(Buffer.from(record.value).toString());
    return texts;
  } finally {
    await client.close();
  }
}
