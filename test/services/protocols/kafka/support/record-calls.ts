/** Produce, Fetch and ListOffsets for one topic. */
import { fetchApi, listOffsetsApi, produceApi } from '../../../../../src/services/protocols/kafka/records/messages.js';
import { ErrorCode } from '../../../../../src/services/protocols/kafka/wire/error-codes.js';
import { isSealedRun } from '../../../../support/sealing/sealed-run.js';
import { decodeBatches, encodeBatch, recordOf } from './batches.js';
import type { BatchOptions, BatchShape, ReadRecord } from './batches.js';
import type { KafkaClient, RequestInit, ResponseOf } from './kafka-client.js';

type Produced = ResponseOf<typeof produceApi>['responses'][number]['partitionResponses'][number];
type Listed = ResponseOf<typeof listOffsetsApi>['topics'][number]['partitions'][number];
export type Fetched = ResponseOf<typeof fetchApi>['responses'][number]['partitions'][number] & {
  readonly read: ReadRecord[];
  readonly values: string[];
};

export const textBatch = (values: readonly string[], options?: BatchOptions): Buffer =>
  encodeBatch(
    values.map((value) => recordOf(value)),
    options,
  );

export function produceRequest(name: string, records: Buffer | null, index = 0): RequestInit<typeof produceApi> {
  return { acks: -1, timeoutMs: 30_000, topicData: [{ name, partitionData: [{ index, records }] }] };
}

export async function produce(
  client: KafkaClient,
  topic: string,
  batch: Buffer | null,
  index = 0,
  version?: number,
): Promise<Produced> {
  const { responses } = await client.call(produceApi, produceRequest(topic, batch, index), version);
  return responses[0]?.partitionResponses[0] as Produced;
}

export interface FetchOptions extends Omit<RequestInit<typeof fetchApi>, 'topics'> {
  readonly partitionMaxBytes?: number;
  readonly version?: number;
  readonly shape?: BatchShape;
}

/** @param offsets by partition */
export async function fetchAll(
  client: KafkaClient,
  topic: string,
  offsets: readonly number[],
  { partitionMaxBytes = 2 ** 20, version, shape, ...more }: FetchOptions = {},
): Promise<Fetched[]> {
  const partitions = offsets.map((fetchOffset, partition) => ({ partition, fetchOffset, partitionMaxBytes }));
  const request = { minBytes: 1, ...more, topics: [{ topic, partitions }] };
  const send = async () => (await client.call(fetchApi, request, version)).responses[0]?.partitions ?? [];
  const isLate = ({ errorCode }: { errorCode: number }): boolean => errorCode === ErrorCode.notLeaderOrFollower;
  let answers = await send();
  // That run holds a read until its records are sealed. On a busy machine the node then tells the client to ask again.
  for (let tries = 0; isSealedRun && tries < 5 && answers.some(isLate); tries += 1) answers = await send();
  return answers.map((answer) => {
    const read = decodeBatches(answer.records, shape);
    return { ...answer, read, values: read.map(({ value }) => String(value)) };
  });
}

export async function fetchOne(
  client: KafkaClient,
  topic: string,
  offset: number,
  options?: FetchOptions,
): Promise<Fetched> {
  return (await fetchAll(client, topic, [offset], options))[0] as Fetched;
}

export async function listOffset(
  client: KafkaClient,
  name: string,
  timestamp: number,
  partitionIndex = 0,
): Promise<Listed> {
  const { topics } = await client.call(listOffsetsApi, {
    topics: [{ name, partitions: [{ partitionIndex, timestamp }] }],
  });
  return topics[0]?.partitions[0] as Listed;
}
