/** A receiver of Prometheus' remote write on loopback, which keeps the samples in the order of their arrival. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { uncompressSync } from 'snappy';
import { onTestFinished } from 'vitest';
import { ProtobufReader } from '../../src/lib/base/protobuf.js';

interface Sample {
  timeMs: number;
  value: number;
}

export interface RemoteWrite {
  readonly url: string;
  readonly samples: readonly Sample[];
}

function* messagesOf(reader: ProtobufReader, field: number): Generator<ProtobufReader> {
  while (reader.next())
    if (reader.field === field) yield reader.message();
    else reader.skip();
}

function* samplesOf(request: Buffer): Generator<Sample> {
  for (const series of messagesOf(new ProtobufReader(request), 1))
    for (const fields of messagesOf(series, 2)) {
      const sample = { timeMs: 0, value: 0 };
      while (fields.next())
        if (fields.field === 1) sample.value = request.readDoubleLE(fields.fixed64());
        else sample.timeMs = fields.int64();
      yield sample;
    }
}

export async function startRemoteWrite(): Promise<RemoteWrite> {
  const samples: Sample[] = [];
  const server = createServer((request, response) => {
    const keep = (body: Buffer): void => {
      samples.push(...samplesOf(uncompressSync(body) as Buffer));
      response.writeHead(204).end();
    };
    buffer(request).then(keep, () => response.destroy());
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  return { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}/api/v1/write`, samples };
}
