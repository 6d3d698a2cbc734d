/** Messages of a session that have several appends. */
import { Duplex } from 'node:stream';
import { describe, expect, test } from 'vitest';
import { LogboomError } from '../../../../src/lib/base/errors.js';
import { ProtobufWriter } from '../../../../src/lib/base/protobuf.js';
import { authorizedAppends, runAppendSession } from '../../../../src/server/api/streams/append-session.js';
import { decodeAppendRequest } from '../../../../src/server/api/wire/requests.js';
import { encodeAppendSessionError, encodeAppendSessionOk } from '../../../../src/server/api/wire/responses.js';
import { streamCodecs } from '../../../support/proto-codecs.js';
import type { ServerDuplexStream } from '@grpc/grpc-js';
import type { Caller } from '../../../../src/server/auth/authenticator.js';
import type { AppendQueuePosition, SessionAppendRequest } from '../../../../src/server/api/common/session-appends.js';
import type { Message } from '../../../support/proto-codecs.js';
import type { CallContext } from '../../../../src/server/api/common/context.js';
import { channelOf } from '../../../../src/services/protocols/grpc/handlers.js';

const { encodeRequest, decodeResponse } = streamCodecs('AppendSession');
const one = (stream: string): Buffer => encodeRequest({ requestId: 1, append: { stream } });
const several = (...streams: string[]): Buffer =>
  encodeRequest({ appends: streams.map((stream, requestId) => ({ requestId, append: { stream } })) });
const many = (count: number): Buffer => several(...Array.from({ length: count }, () => 'a'));
const entry = (bytes: Uint8Array): Uint8Array => new ProtobufWriter().bytes(3, bytes).finish();
const settle = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));
const ok = (requestId: number): object => ({ requestId: String(requestId), result: 'ok' });
const refused = (requestId: number, reason: string): object => ({ requestId: String(requestId), error: { reason } });

const caller: Caller = {
  isUnlimited: false,
  require: (_requirement, stream) => {
    if (stream === 'denied') throw new LogboomError('PERMISSION_DENIED', 'not on this one');
  },
  mayOn: () => true,
  mayOnCluster: () => true,
  leave: () => {},
};

/** Appends to `missing` are refused before their turn; those to `slow` are being verified until `release`. */
class Session {
  readonly taken: string[] = [];
  readonly proposed: string[] = [];
  readonly responses: Message[] = [];
  readonly drain = new AbortController();
  failure: unknown;
  #release = (): void => {};
  readonly #released = new Promise<void>((resolve) => (this.#release = resolve));
  readonly #call = new Duplex({
    objectMode: true,
    read: () => {},
    write: (bytes: Buffer, _encoding, done) => {
      this.responses.push(decodeResponse(bytes));
      done();
    },
  });

  constructor({ inFlightItemsMax = 1024, isForwarded = false, signal = new AbortController().signal } = {}) {
    const context: CallContext = {
      signal,
      onFinished: () => {},
      limitSending: () => () => {},
      deadlineUnixMs: Infinity,
      authorization: undefined,
      isForwarded,
      caller,
    };
    const appends = authorizedAppends(
      caller,
      { answer: (request, _signal, turn) => this.#answer(request, turn), close: () => {} },
      (error) => error as LogboomError,
    );
    const options = { inFlightBytesMax: 1 << 20, inFlightItemsMax, drain: this.drain.signal };
    runAppendSession(
      channelOf(this.#call as unknown as ServerDuplexStream<Buffer, Buffer>),
      context,
      appends,
      options,
    ).catch((error: unknown) => (this.failure = error));
  }

  send(...messages: Buffer[]): Promise<void> {
    for (const message of messages) this.#call.push(message);
    return settle();
  }

  release(): Promise<void> {
    this.#release();
    return settle();
  }

  async #answer({ requestId, append }: SessionAppendRequest, turn: AppendQueuePosition): Promise<Buffer> {
    const { stream } = decodeAppendRequest(append);
    this.taken.push(stream);
    if (stream === 'missing') {
      turn.done();
      return encodeAppendSessionError(requestId, new LogboomError('STREAM_NOT_FOUND', 'there is none'));
    }
    if (stream === 'slow') await this.#released;
    await turn.previous;
    this.proposed.push(stream);
    turn.done();
    const result = { type: 'appended', streamEpoch: 1, firstSeq: 0, lastSeq: 0, lsn: 1, appendTimeMs: 1 };
    return encodeAppendSessionOk(requestId, result as unknown as Parameters<typeof encodeAppendSessionOk>[1]);
  }
}

describe('appends_max', () => {
  test('comes with the first answer only', async () => {
    const session = new Session();
    await session.send(one('a'), one('a'), many(2));
    expect(session.responses).toMatchObject([{ appendsMax: 256 }, { appendsMax: 0 }, { appendsMax: 0 }]);
  });

  test('is no more than a session may have in flight', async () => {
    const session = new Session({ inFlightItemsMax: 3 });
    await session.send(one('a'), many(3), many(4));
    expect(session.responses).toMatchObject([{ appendsMax: 3 }, { answers: [ok(0), ok(1), ok(2)] }]);
    expect(session.failure).toMatchObject({ reason: 'INVALID_ARGUMENT', facts: { max: 3 } });
  });

  test('is not told to a node that forwards, which would pass it on as its own', async () => {
    const session = new Session({ isForwarded: true });
    await session.send(one('a'));
    expect(session.responses).toMatchObject([{ result: 'ok', appendsMax: 0 }]);
  });
});

describe('a message with several appends', () => {
  test('may have 256', async () => {
    const session = new Session();
    await session.send(many(256));
    expect(session.responses).toMatchObject([{ answers: Array.from({ length: 256 }, (_, index) => ok(index)) }]);
  });

  test('is not read beyond the first one too many', async () => {
    const session = new Session();
    await session.send(Buffer.concat([many(257), Uint8Array.of(0x1a, 0x7f)]));
    expect(session.failure).toMatchObject({ reason: 'INVALID_ARGUMENT', facts: { field: 'appends', max: 256 } });
  });

  test.each([
    ['257 of them', [many(257)]],
    ['a malformed one', [many(1), entry(Uint8Array.of(0x0a, 0))]],
    ['appends within one', [many(1), entry(many(1))]],
    ['appends beside the append of one', [entry(Buffer.concat([one('a'), many(1)]))]],
    ['an append before them', [one('a'), many(2)]],
    ['an append behind them', [many(2), one('a')]],
  ])('with %s ends the session: nothing of it is taken, what came before is answered', async (_name, parts) => {
    const session = new Session();
    await session.send(one('slow'), Buffer.concat(parts), one('later'));
    await session.release();
    expect(session.failure).toMatchObject({ reason: 'INVALID_ARGUMENT' });
    expect(session.taken).toEqual(['slow']);
    expect(session.responses).toMatchObject([ok(1)]);
  });

  test('is proposed and answered in order, also when one in the middle is refused first', async () => {
    const session = new Session();
    await session.send(several('slow', 'missing', 'a'));
    await session.release();
    expect(session.proposed).toEqual(['slow', 'a']);
    expect(session.responses).toMatchObject([{ answers: [ok(0), refused(1, 'STREAM_NOT_FOUND'), ok(2)] }]);
  });

  test('is authorized append by append', async () => {
    const session = new Session();
    await session.send(several('a', 'denied', 'denied', 'b'));
    expect(session.taken).toEqual(['a', 'b']);
    const answers = [ok(0), refused(1, 'PERMISSION_DENIED'), refused(2, 'PERMISSION_DENIED'), ok(3)];
    expect(session.responses).toMatchObject([{ answers }]);
  });

  test('counts as so many in flight, until it is answered', async () => {
    const session = new Session({ inFlightItemsMax: 3 });
    await session.send(several('slow', 'a', 'b'), several('c', 'd', 'e'), one('f'));
    expect(session.taken).toEqual(['slow', 'a', 'b']);
    await session.release();
    expect(session.proposed).toEqual(['slow', 'a', 'b', 'c', 'd', 'e', 'f']);
  });

  test('is answered in full before a drain ends the session', async () => {
    const session = new Session();
    await session.send(several('a', 'slow', 'b'));
    session.drain.abort(new LogboomError('SHUTTING_DOWN', 'the node stops'));
    await session.send(one('later'));
    expect(session.failure).toBeUndefined();
    await session.release();
    expect(session.responses).toMatchObject([{ answers: [ok(0), ok(1), ok(2)] }]);
    expect(session.taken).toEqual(['a', 'slow', 'b']);
    expect(session.failure).toMatchObject({ reason: 'SHUTTING_DOWN' });
  });
});

test('a session whose caller is gone before it begins ends at once', async () => {
  const gone = new LogboomError('CANCELLED', 'the caller cancelled the call');
  const session = new Session({ signal: AbortSignal.abort(gone) });
  await settle();
  expect(session.failure).toBe(gone);
});
