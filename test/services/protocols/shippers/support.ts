import { mkdir, writeFile } from 'node:fs/promises';
import { Packr } from 'msgpackr';
import { onTestFinished } from 'vitest';
import { LogboomClient, type LogRecord } from '../../../../src/client/index.js';
import { noLogger } from '../../../../src/lib/base/ports/logger.js';
import { startSecuredNode } from '../../../support/secured-node.js';
import { temporaryDirectory } from '../../../support/temporary-directory.js';

export const token = 'token-of-a-sender-0123456789';
export const sharedKey = 'a shared key';

const packr = new Packr({ useRecords: false, variableMapSize: true });
export const pack = (...values: unknown[]): Buffer => Buffer.concat(values.map((value) => packr.pack(value)));
export const unpackAll = (bytes: Buffer): unknown[] => (bytes.length === 0 ? [] : packr.unpackMultiple(bytes));

/** Text is sent as it is. */
export const ndjson = (...lines: (object | string)[]): string =>
  lines.map((line) => `${typeof line === 'string' ? line : JSON.stringify(line)}\n`).join('');

/** Starts a node with the three protocols, whose token may use the topics that begin with `shop`. */
export async function startShipperNode({ hasSharedKey = false, flags = [] as string[], logger = noLogger } = {}) {
  const directory = await temporaryDirectory();
  await mkdir(directory, { recursive: true });
  await writeFile(`${directory}/token`, token);
  await writeFile(`${directory}/key`, `${sharedKey}\n`);
  const { node, metrics } = await startSecuredNode(
    {
      sender: {
        token,
        cluster: ['admin'],
        grants: [
          { streams: 'shop*', rights: ['admin', 'append', 'read'] },
          { streams: 'uncreated', rights: ['append'] },
        ],
      },
    },
    [
      ...['--api-enabled', '--elasticsearch-enabled', '--hec-enabled', '--fluent-enabled', '--ingest-topic=shop'],
      `--fluent-token-file=${directory}/token`,
      ...(hasSharedKey ? [`--fluent-shared-key-file=${directory}/key`] : []),
      ...flags,
    ],
    { logger },
  );
  const client = new LogboomClient({ address: node.addresses.grpc, token });
  onTestFinished(() => client.close());
  const recordsOf = async (topic: string): Promise<LogRecord[]> => {
    const records: LogRecord[] = [];
    for await (const record of client.read(topic)) records.push(record);
    return records;
  };
  const textsOf = async (topic: string): Promise<string[]> =>
    (await recordsOf(topic)).map(({ value }) => Buffer.from(value).toString());
  return {
    api: node.addresses.api as string,
    fluent: node.addresses.fluent as string,
    metrics,
    client,
    recordsOf,
    textsOf,
  };
}

export const fieldsOf = (record: LogRecord | undefined): Record<string, string> =>
  Object.fromEntries(record?.attributes.map(({ key, value }) => [key, value]) ?? []);
