/**
 * Decodes the requests of the methods that carry records. The decoders are written by hand, because the tables of hot-messages.ts
 * take more than twice as long. A batch stays a view of the received bytes. Field numbers are those of proto/logboom/v1/streams.proto.
 *
 * As protobuf demands, unknown fields are skipped, and the last value counts if a scalar field occurs twice. In an append, a
 * message field that occurs twice is refused instead of merged: no encoder writes it, and a merged batch would not be the
 * producer's bytes.
 */
import { invalidField, LogboomError } from '../../../lib/base/errors.js';
import { ProtobufError, ProtobufReader, skipVarint, WireType } from '../../../lib/base/protobuf.js';
import { decodeReadBound, readBoundField, type MinLsn } from './read-bound.js';
import { appendId } from '../../../lib/proto/hot-messages.js';
import type { AppendId, Direction, ProducerPosition, ReadStart } from '../../../core/streams/index.js';

export interface AppendRequest {
  readonly stream: string;
  /** An encoded RecordBatch, without copy; undefined when the request has none. */
  readonly batch: Uint8Array | undefined;
  readonly producer: ProducerPosition | undefined;
  readonly expectedNextSeq: number | undefined;
  readonly fencingToken: string | undefined;
  readonly expectedEpoch: number | undefined;
  /** An encoded CheckpointChange, without copy. With it `batch` is the request's `checkpointed_batch`. */
  readonly checkpoint: Uint8Array | undefined;
  readonly fromKafka: boolean;
  readonly paced: boolean;
  readonly fromIngest: boolean;
  readonly keyed: boolean;
  readonly id: AppendId | undefined;
  readonly topicEpoch: number | undefined;
}

/** One append of a session: an AppendSessionRequest, or a SessionAppend in one, which is encoded alike. */
export interface SessionAppend {
  /** The raw varint, which the response echoes so that all 64 bits are kept. */
  readonly requestId: Uint8Array;
  /** An encoded AppendRequest; undefined when there is none. */
  readonly append: Uint8Array | undefined;
}

export interface AppendSessionRequest extends SessionAppend {
  /** The encoded SessionAppends. If there are any, `append` is undefined and `requestId` is meaningless. */
  readonly appends: readonly Uint8Array[];
}

export interface ReadRequest {
  readonly stream: string;
  readonly start: ReadStart;
  readonly direction: Direction;
  readonly limit: number | undefined;
  readonly maxBytes: number | undefined;
  readonly acceptCodecs: readonly number[];
  readonly wholeBatches: boolean;
  readonly expectedEpoch: number | undefined;
  readonly minLsn: MinLsn;
}

export type TailRequest = Omit<ReadRequest, 'direction' | 'limit'>;

export interface GetContextRequest {
  readonly stream: string;
  readonly seq: number;
  readonly before: number;
  readonly after: number;
  readonly scope: 'stream' | 'producer';
  readonly maxBytes: number | undefined;
  readonly acceptCodecs: readonly number[];
  readonly expectedEpoch: number | undefined;
  readonly minLsn: MinLsn;
}

/** Runs a decoder, and throws INVALID_ARGUMENT for a malformed message. */
function decode<Message>(name: string, bytes: Uint8Array, read: (reader: ProtobufReader) => Message): Message {
  try {
    return read(new ProtobufReader(bytes));
  } catch (error) {
    if (!(error instanceof ProtobufError)) throw error;
    throw new LogboomError('INVALID_ARGUMENT', `malformed ${name}: ${error.message}`, {
      facts: { message: name },
      cause: error,
    });
  }
}

function once(previous: unknown, field: string): void {
  if (previous !== undefined) throw new ProtobufError(`${field} occurs twice`);
}

const zeroVarint = new Uint8Array(1);

export function decodeAppendRequest(bytes: Uint8Array): AppendRequest {
  return decode('AppendRequest', bytes, (reader) => {
    let stream = '';
    let batch: Uint8Array | undefined;
    let producer: ProducerPosition | undefined;
    let expectedNextSeq: number | undefined;
    let fencingToken: string | undefined;
    let expectedEpoch: number | undefined;
    let checkpoint: Uint8Array | undefined;
    let isCheckpointed = false;
    let fromKafka = false;
    let paced = false;
    let fromIngest = false;
    let keyed = false;
    let id: AppendId | undefined;
    let topicEpoch: number | undefined;
    while (reader.next()) {
      switch (reader.field) {
        case 1:
          stream = reader.string();
          break;
        case 2:
        case 8:
          once(batch, 'batch');
          isCheckpointed = reader.field === 8;
          batch = reader.bytes();
          break;
        case 3:
          once(producer, 'producer');
          producer = readProducerPosition(reader.message());
          break;
        case 4:
          expectedNextSeq = reader.uint64();
          break;
        case 5:
          fencingToken = reader.string();
          break;
        case 6:
          expectedEpoch = reader.uint64();
          break;
        case 7:
          once(checkpoint, 'checkpoint');
          checkpoint = reader.bytes();
          break;
        case 9:
          fromKafka = reader.bool();
          break;
        case 10:
          paced = reader.bool();
          break;
        case 11:
          fromIngest = reader.bool();
          break;
        case 12:
          keyed = reader.bool();
          break;
        case 13:
          once(id, 'id');
          id = appendId.read(reader.message());
          break;
        case 14:
          topicEpoch = reader.uint64();
          break;
        default:
          reader.skip();
      }
    }
    if (batch !== undefined && isCheckpointed !== (checkpoint !== undefined)) {
      throw new ProtobufError('records go in checkpointed_batch with a checkpoint, and in batch without one');
    }
    return {
      stream,
      batch,
      producer,
      expectedNextSeq,
      fencingToken,
      expectedEpoch,
      checkpoint,
      fromKafka,
      paced,
      fromIngest,
      keyed,
      topicEpoch,
      id,
    };
  });
}

function readProducerPosition(reader: ProtobufReader): ProducerPosition {
  let id = '';
  let epoch = 0;
  let firstRecordNumber = 0;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        id = reader.string();
        break;
      case 2:
        epoch = reader.uint64();
        break;
      case 3:
        firstRecordNumber = reader.uint64();
        break;
      default:
        reader.skip();
    }
  }
  return { id, epoch, firstRecordNumber };
}

const noAppends: readonly Uint8Array[] = [];

/** The maximum number of appends in one message: as many as a turn of the event loop can take on beside its other work. */
export const messageAppendsMax = 256;

/**
 * Refuses nested `appends`. These bytes may be forwarded as a whole AppendSessionRequest, and the leader would then execute the
 * nested appends.
 */
export function decodeSessionAppend(bytes: Uint8Array): SessionAppend {
  return decodeAppendSessionRequest(bytes, 0);
}

export function decodeAppendSessionRequest(bytes: Uint8Array, appendsMax = messageAppendsMax): AppendSessionRequest {
  return decode('AppendSessionRequest', bytes, (reader) => {
    let requestId: Uint8Array = zeroVarint;
    let append: Uint8Array | undefined;
    let appends: Uint8Array[] | undefined;
    while (reader.next()) {
      switch (reader.field) {
        case 1: {
          if (reader.wireType !== WireType.varint) throw new ProtobufError('request_id is not a varint');
          const start = reader.position;
          reader.skip();
          requestId = bytes.subarray(start, reader.position);
          break;
        }
        case 2:
          once(append, 'append');
          append = reader.bytes();
          break;
        case 3:
          appends ??= [];
          // The limit is checked while decoding, because a message can hold millions of empty appends.
          if (appends.length >= appendsMax) throw tooManyAppends(appendsMax);
          appends.push(reader.bytes());
          break;
        default:
          reader.skip();
      }
    }
    if (append !== undefined && appends !== undefined)
      throw new ProtobufError('a message cannot have both append and appends');
    return { requestId, append, appends: appends ?? noAppends };
  });
}

function tooManyAppends(max: number): LogboomError {
  const message =
    max === 0
      ? 'appends: one of them has appends of its own'
      : `appends: a message of this session may have ${max} appends, this one has more`;
  return new LogboomError('INVALID_ARGUMENT', message, { facts: { field: 'appends', max } });
}

/** The field numbers in which ReadRequest and TailRequest differ. */
const readNumbers = { direction: 6, limit: 7, maxBytes: 8, acceptCodecs: 9, expectedEpoch: 10 };
const tailNumbers = { direction: undefined, limit: undefined, maxBytes: 6, acceptCodecs: 7, expectedEpoch: 8 };

function readPageRequest(
  reader: ProtobufReader,
  numbers: typeof readNumbers | typeof tailNumbers,
  defaultStart: ReadStart,
): ReadRequest {
  let stream = '';
  let start = defaultStart;
  let direction = 0;
  let limit: number | undefined;
  let maxBytes: number | undefined;
  let expectedEpoch: number | undefined;
  let wholeBatches = false;
  let minLsn: MinLsn;
  const acceptCodecs: number[] = [];
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        stream = reader.string();
        break;
      case 2:
      case 3:
      case 4:
      case 5:
        start = readStart(reader);
        break;
      case numbers.direction:
        direction = reader.int32();
        break;
      case numbers.limit:
        limit = reader.uint32();
        break;
      case numbers.maxBytes:
        maxBytes = reader.uint32();
        break;
      case numbers.acceptCodecs:
        readCodecs(reader, acceptCodecs);
        break;
      case numbers.expectedEpoch:
        expectedEpoch = reader.uint64();
        break;
      case 14:
        wholeBatches = reader.bool();
        break;
      case readBoundField:
        minLsn = decodeReadBound(reader.message());
        break;
      default:
        reader.skip();
    }
  }
  const named = oneOf(direction, ['forward', 'backward'] as const, 'direction');
  return { stream, start, direction: named, limit, maxBytes, acceptCodecs, wholeBatches, expectedEpoch, minLsn };
}

export function decodeReadRequest(bytes: Uint8Array): ReadRequest {
  return decode('ReadRequest', bytes, (reader) => readPageRequest(reader, readNumbers, { type: 'edge' }));
}

export function decodeReadArchiveRequest(bytes: Uint8Array): ReadRequest & { archive: string; oneShard: boolean } {
  const own = decode('ReadArchiveRequest', bytes, (reader) => {
    const fields = { archive: '', oneShard: false };
    while (reader.next()) {
      if (reader.field === 11) fields.archive = reader.string();
      else if (reader.field === 12) fields.oneShard = reader.bool();
      else reader.skip();
    }
    return fields;
  });
  if (own.archive === '') {
    throw invalidField('archive', 'archive is empty; name an export');
  }
  return { ...decodeReadRequest(bytes), minLsn: undefined, ...own };
}

export function decodeTailRequest(bytes: Uint8Array): TailRequest {
  const request = decode('TailRequest', bytes, (reader) => readPageRequest(reader, tailNumbers, { type: 'end' }));
  const { stream, start, maxBytes, acceptCodecs, wholeBatches, expectedEpoch, minLsn } = request;
  return { stream, start, maxBytes, acceptCodecs, wholeBatches, expectedEpoch, minLsn };
}

export function decodeGetContextRequest(bytes: Uint8Array): GetContextRequest {
  return decode('GetContextRequest', bytes, (reader) => {
    let stream = '';
    let seq = 0;
    let before = 0;
    let after = 0;
    let scope = 0;
    let maxBytes: number | undefined;
    let expectedEpoch: number | undefined;
    let minLsn: MinLsn;
    const acceptCodecs: number[] = [];
    while (reader.next()) {
      switch (reader.field) {
        case 1:
          stream = reader.string();
          break;
        case 2:
          seq = reader.uint64();
          break;
        case 3:
          before = reader.uint32();
          break;
        case 4:
          after = reader.uint32();
          break;
        case 5:
          scope = reader.int32();
          break;
        case 6:
          maxBytes = reader.uint32();
          break;
        case 7:
          readCodecs(reader, acceptCodecs);
          break;
        case 8:
          expectedEpoch = reader.uint64();
          break;
        case readBoundField:
          minLsn = decodeReadBound(reader.message());
          break;
        default:
          reader.skip();
      }
    }
    const named = oneOf(scope, ['stream', 'producer'] as const, 'scope');
    return { stream, seq, before, after, scope: named, maxBytes, acceptCodecs, expectedEpoch, minLsn };
  });
}

function readStart(reader: ProtobufReader): ReadStart {
  switch (reader.field) {
    case 2:
      return { type: 'seq', seq: reader.uint64() };
    case 3:
      return { type: 'since', timeMs: reader.int64() };
    case 4:
      return { type: 'last', count: reader.uint64() };
    default:
      return { type: 'token', token: reader.string() };
  }
}

/** Further codecs are skipped, so that a request cannot grow the list without bound. */
const codecsMax = 64;

function readCodecs(reader: ProtobufReader, into: number[]): void {
  if (reader.wireType !== WireType.lengthDelimited) return addCodec(reader.int32(), into);
  const packed = reader.bytes();
  // The varints of a packed list have no tags. Each is copied behind a tag, so that `int32` can check it like any other.
  for (let at = 0; at < packed.length;) {
    const length = skipVarint(packed, at, packed.length) - at;
    const single = new Uint8Array(length + 1);
    single[0] = 8;
    single.set(packed.subarray(at, at + length), 1);
    const element = new ProtobufReader(single);
    element.next();
    addCodec(element.int32(), into);
    at += length;
  }
}

function addCodec(codec: number, into: number[]): void {
  if (into.length < codecsMax && !into.includes(codec)) into.push(codec);
}

function oneOf<const Name extends string>(value: number, names: readonly Name[], field: string): Name {
  const name = names[value];
  if (name !== undefined) return name;
  throw new LogboomError('INVALID_ARGUMENT', `${field} is ${value}, which this server does not know`, {
    facts: { field, value },
  });
}
