import type { RequestContext } from '../../../src/server/api/api.js';
import { LogboomError } from '../../../src/lib/base/errors.js';
import { LogboomClient } from '../../../src/client/index.js';
import type { Gap } from '../../../src/lib/proto/generated/logboom/v1/query.js';
import { SqlFormat, type SqlColumn, type SqlStats } from '../../../src/lib/proto/generated/logboom/v1/sql.js';
import type { RequestInit } from '../../../src/lib/proto/methods.js';
import { onTestFinished } from 'vitest';
import { MetricsPage } from '../../integration/support/metrics.js';
import type { TestNode } from '../../support/test-node.js';

export interface SqlAnswer {
  readonly columns: readonly SqlColumn[];
  readonly text: string;
  readonly stats: SqlStats;
  readonly gaps: readonly Gap[];
}

type Options = Omit<RequestInit<'ExecuteSql'>, 'statement'> & RequestContext;

/** As JSON lines, unless another format is given. */
export async function ask({ node }: TestNode, statement: string, options: Options = {}): Promise<SqlAnswer> {
  const { parameters, noPushdown, format = SqlFormat.SQL_FORMAT_JSON } = options;
  const columns: SqlColumn[] = [];
  let text = '';
  for await (const message of node.api.stream('ExecuteSql', { statement, parameters, noPushdown, format }, options)) {
    columns.push(...message.columns);
    text += message.data.toString();
    if (message.done && message.stats !== undefined) return { columns, text, stats: message.stats, gaps: message.gaps };
  }
  throw new Error('the answer has no last message');
}

export const rowsIn = ({ text }: SqlAnswer): unknown[][] =>
  text
    .split('\n')
    .slice(0, -1)
    .map((line) => Object.values(JSON.parse(line) as Record<string, unknown>));

export const rowsOf = async (...call: Parameters<typeof ask>): Promise<unknown[][]> => rowsIn(await ask(...call));

export async function failureOf(call: Promise<unknown>): Promise<LogboomError> {
  const error: unknown = await call.then(
    () => new Error('it has succeeded'),
    (cause: unknown) => cause,
  );
  if (error instanceof LogboomError) return error;
  throw error;
}

export function clientOf({ node }: TestNode, token?: string): LogboomClient {
  const client = new LogboomClient({ address: node.addresses.grpc, ...(token === undefined ? {} : { token }) });
  onTestFinished(() => client.close());
  return client;
}

export const metricOf = async (node: TestNode, name: string, labels?: string): Promise<number> =>
  new MetricsPage(await node.metrics()).sum(name, labels);
