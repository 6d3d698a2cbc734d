/** The child's end of the channel to its node. Its calls block, because DuckDB's table functions are synchronous. */
import { readSync, writeSync } from 'node:fs';
import { deserialize } from 'node:v8';
import { LogboomError } from '../../../lib/base/errors.js';
import { channelDescriptor, frameOf, lengthBytes } from '../common/messages.js';
import type { NodeResponse, Job, JobOutcome, ChildRequest, ChildRequests } from '../common/messages.js';

/** An ordinary exit would wait for DuckDB's threads, which may wait for this one. */
function die(): never {
  process.kill(process.pid, 'SIGKILL');
  throw new Error('the node is gone');
}

function read(size: number): Buffer {
  const bytes = Buffer.allocUnsafe(size);
  for (let at = 0; at < size;) at += readSync(channelDescriptor, bytes, at, size - at, null) || die();
  return bytes;
}

const receive = (): unknown => deserialize(read(read(lengthBytes).readUInt32LE()));

export function send(message: ChildRequest | JobOutcome): void {
  for (const bytes of frameOf(message)) {
    for (let at = 0; at < bytes.length;) at += writeSync(channelDescriptor, bytes, at);
  }
}

export const nextJob = (): Job => receive() as Job;

/** @throws LogboomError CANCELLED when the node refuses */
export function ask<Type extends keyof ChildRequests>(
  type: Type,
  value: Parameters<ChildRequests[Type]>[0],
): ReturnType<ChildRequests[Type]> {
  send({ type, value } as ChildRequest);
  const response = receive() as NodeResponse;
  if ('isRefused' in response) throw new LogboomError('CANCELLED', 'the node has refused');
  return response.value as ReturnType<ChildRequests[Type]>;
}
