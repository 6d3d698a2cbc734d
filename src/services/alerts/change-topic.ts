/** The topic in which the changes of alerts' states can be searched. */
import { isLogboomError } from '../../lib/base/errors.js';
import { ProtobufWriter } from '../../lib/base/protobuf.js';
import { alertTopic } from '../../lib/base/shards.js';
import type { Api, RequestContext } from '../../server/api/api.js';
import { chunkBytes } from '../../server/api/streams/system-stream.js';
import type { StateChange } from './state/entries.js';

const batchRecordsMax = 100;

export async function appendChanges(api: Api, changes: readonly StateChange[], context: RequestContext): Promise<void> {
  let [batch, bytes]: [Uint8Array[], number] = [[], 0];
  for (const record of changes.map(encodeChange)) {
    if (batch.length === batchRecordsMax || (bytes > 0 && bytes + record.length > chunkBytes)) {
      await append(api, batch, context);
      [batch, bytes] = [[], 0];
    }
    batch.push(record);
    bytes += record.length;
  }
  await append(api, batch, context);
}

async function append(api: Api, records: readonly Uint8Array[], context: RequestContext): Promise<void> {
  const request = { stream: alertTopic, batch: { records: Buffer.concat(records) } };
  try {
    await api.call('Append', request, context);
  } catch (error) {
    if (!isLogboomError(error, 'STREAM_NOT_FOUND')) throw error;
    await api.call('EnsureTopic', { name: alertTopic }, context);
    await api.call('Append', request, context);
  }
}

/** A RecordSet of one Record. */
function encodeChange({ timeMs, ...change }: StateChange): Uint8Array {
  const { state, rule, namespace, group } = change;
  const level = state === 'firing' ? 'warn' : 'info';
  const line = {
    time: new Date(timeMs).toISOString(),
    level,
    message: `${change.labels['alertname']} is ${state}`,
    ...change,
  };
  const record = new ProtobufWriter().string(1, JSON.stringify(line));
  for (const [key, value] of Object.entries({ state, rule, rule_namespace: namespace, rule_group: group }))
    record.message(3, new ProtobufWriter().string(1, key).string(2, value));
  return new ProtobufWriter().message(1, record).finish();
}
