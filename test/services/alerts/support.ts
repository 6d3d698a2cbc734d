/** Lines and rules for the tests of alerts on real nodes. */
import { ProtobufWriter } from '../../../src/lib/base/protobuf.js';
import type { Init } from '../../../src/lib/proto/codec.js';
import type { Alert, AlertRule, RuleStatus } from '../../../src/lib/proto/generated/logboom/v1/alerts.js';
import type { Api, RequestContext } from '../../../src/server/api/api.js';
import type { Call } from '../groups/support.js';

export async function append(call: Call, stream: string, lines: readonly string[], timeMs?: number): Promise<void> {
  const records = new ProtobufWriter();
  for (const line of lines) {
    const record = Buffer.from(new ProtobufWriter().string(1, line).finish());
    records.bytes(1, timeMs === undefined ? record : Buffer.concat([record, timestampField(timeMs)]));
  }
  await call('Append', { stream, batch: { records: Buffer.from(records.finish()) } });
}

function timestampField(timeMs: number): Buffer {
  const bytes = [0x10];
  for (let rest = BigInt(timeMs) * 1_000_000n; rest > 0n; rest >>= 7n)
    bytes.push(Number(rest & 127n) | (rest > 127n ? 128 : 0));
  return Buffer.from(bytes);
}

export const apply = (call: Call, ...rules: Init<AlertRule>[]): Promise<unknown> =>
  call('ApplyRuleGroups', { namespace: 'ops', groups: [{ name: 'g', intervalMs: 1000, rules }] });

export const alertsOf = async (call: Call, rule = ''): Promise<readonly Alert[]> =>
  (await call('ListAlerts', { rule, withLines: true })).alerts;

export const statusesOf = async (call: Call): Promise<RuleStatus[]> =>
  (await call('ListRuleGroups', {})).groups.flatMap(({ rules }) => rules);

export const linesOf = ({ samples }: Alert): string[] => samples.map(({ line }) => line);

/** The lines that a log query finds, oldest first. */
export async function search(api: Api, query: string, context: RequestContext = {}): Promise<string[]> {
  const lines: string[] = [];
  for await (const { hits } of api.stream('Query', { query }, context))
    lines.push(...hits.map(({ line }) => String(line)));
  return lines;
}
