/** Pushes in protobuf, encoded by protobufjs. */
import path from 'node:path';
import { loadSync } from '@grpc/proto-loader';
import { compressSync } from 'snappy';

const { Push } = loadSync(path.join(import.meta.dirname, 'testdata/push.proto')) as unknown as {
  Push: { serialize(message: object): Buffer };
};

export const encodePush = (...streams: object[]): Buffer => Buffer.from(Push.serialize({ streams }));
export const snappyPush = (...streams: object[]): Buffer => compressSync(encodePush(...streams));
