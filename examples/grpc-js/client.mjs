// Appends and reads with plain gRPC: node client.mjs [ADDRESS] [TOPIC]
import { randomUUID } from 'node:crypto';
import path from 'node:path';
import { promisify } from 'node:util';
import { credentials, loadPackageDefinition } from '@grpc/grpc-js';
import { loadSync } from '@grpc/proto-loader';

const [address = '127.0.0.1:7400', topic = 'payments'] = process.argv.slice(2);

const includeDirs = [path.join(import.meta.dirname, '../../proto')];
const definition = loadSync('logboom/v1/topics.proto', { includeDirs, longs: Number, enums: String, defaults: true });
const { StreamService, TopicService } = loadPackageDefinition(definition).logboom.v1;
const streams = new StreamService(address, credentials.createInsecure());
const topics = new TopicService(address, credentials.createInsecure());
const call = (service, method, request) =>
  promisify(service[method]).call(service, request, { deadline: Date.now() + 60_000 });

await call(topics, 'createTopic', { name: topic, ifNotExists: true });

// A topic's name is also that of its first shard. With a producer, a request that is sent again is stored once.
const batch = { records: { records: ['created 17', 'paid 17'].map((text) => ({ value: Buffer.from(text) })) } };
const request = { stream: topic, batch, producer: { id: randomUUID(), firstRecordNumber: 0 } };
for (let attempt = 0; attempt < 2; attempt += 1) {
  const { firstSeq, lastSeq, repeated } = await call(streams, 'append', request);
  console.log(`seq ${firstSeq} to ${lastSeq}, repeated: ${repeated}`);
}

// This append asks for an empty stream. An error without a reason comes from gRPC or the network.
await call(streams, 'append', { stream: topic, batch, expectedNextSeq: 0 }).catch((error) => {
  const [reason] = error.metadata.get('logboom-reason');
  if (reason !== 'SEQ_MISMATCH') throw error;
  console.log(`refused: ${reason}`);
});

// The request accepts no codec, so batches come uncompressed. Only the window of a batch belongs to the page.
let page;
do {
  page = await call(topics, 'readTopic', { topic, pageToken: page?.nextPageToken });
  for (const { shard, firstSeq, batch, windowOffset, windowCount } of page.batches)
    for (let index = windowOffset; index < windowOffset + windowCount; index += 1)
      console.log(`#${shard} ${firstSeq + index} ${batch.records.records[index].value}`);
} while (page.end === 'PAGE_END_LIMIT');

streams.close();
topics.close();
