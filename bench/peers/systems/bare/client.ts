import { once } from 'node:events';
import { Client, type ClientDuplexStream, credentials } from '@grpc/grpc-js';
import { Accumulator } from '../accumulator.js';
import type { Connect, PeerStream } from '../system.js';
import { methods, pack, unpack } from './wire.js';

/** As Logboom's client has them. */
const limits = { inFlightMax: 4, recordsMax: 10_000, bytesMax: 1 << 20 };

const cannot = (): Promise<never> => Promise.reject(new Error('the bare relay only appends and follows'));

export const connectBare: Connect = async ({ endpoints: [address = ''], codec }) => {
  const zstd = codec === 'zstd' ? await import('@cloudpss/zstd/napi') : undefined;
  const client = new Client(address, credentials.createInsecure(), { 'grpc.enable_retries': 0 });
  const calls: ClientDuplexStream<Buffer, Buffer>[] = [];
  const open = (method: typeof methods.append, onMessage: (message: Buffer) => void): (typeof calls)[number] => {
    const call = client.makeBidiStreamRequest(method.path, method.requestSerialize, method.responseDeserialize);
    calls.push(call);
    return call.on('data', onMessage);
  };
  const unanswered: (() => void)[] = [];
  let stored = 0;
  const session = open(methods.append, (answer) => {
    stored = answer.readUInt32LE();
    unanswered.shift()?.();
  });
  const messages = new Accumulator<{ readonly records: number; readonly bytes: Uint8Array }>({
    ...limits,
    bytesOf: ({ bytes }) => bytes.length,
    send: (batches) => {
      const count = batches.reduce((sum, { records }) => sum + records, 0);
      const pieces = batches.map(({ bytes }) => bytes);
      session.write(pack(pieces, count));
      return new Promise<void>((resolve) => unanswered.push(resolve));
    },
  });
  const openStream = (): PeerStream => {
    const batches = new Accumulator<Buffer>({
      ...limits,
      bytesOf: ({ length }) => length,
      send: (values) => {
        const bytes = pack(values);
        return messages.add({ records: values.length, bytes: zstd?.compress(bytes, 1) ?? bytes });
      },
    });
    return { append: (value) => batches.add(value) };
  };
  return {
    openStreams: async ({ streams }) => Array.from({ length: streams }, openStream),
    storedRecords: async () => stored,
    tail: async (onValue) => {
      const call = open(methods.tail, (message) => {
        for (const batch of unpack(message))
          for (const value of unpack(zstd?.decompress(batch) ?? batch)) onValue(value);
      });
      await once(call, 'data');
    },
    read: cannot,
    leaderIndex: cannot,
    close: async () => {
      for (const call of calls) call.on('error', () => {}).cancel();
      client.close();
    },
  };
};
