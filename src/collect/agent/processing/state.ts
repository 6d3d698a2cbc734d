/**
 * Encodes a processor's buffered data for a checkpoint. Numbers are varints, and `bytes` is a length and that many
 * bytes.
 *
 *     state  = version(1, 2) configuration *output
 *     output = stream(0 none, 1 stdout, 2 stderr) time  count(0, 1) *entry  phase memory(bytes) count *entry
 *     [times(bytes)] entry  = offset cutBytes time problem(bytes) text(bytes)
 *     time   = bytes: none, or nanoseconds as a signed 64-bit integer, little-endian
 *
 * The first entries of an output are its partial line, the others are those of its joiner. Only version 2 has `times`,
 * as JSON. A state without any is written as version 1, which release 0.2.0 can read.
 */
import { readVarint, varintBytes, writeVarint } from '../../../lib/base/varint.js';
import { TextEntry } from './entry.js';
import type { JoinerState } from './joiner.js';

const latestVersion = 2;
const noBytes: Buffer = Buffer.alloc(0);

export interface OutputState {
  readonly stream: number;
  /** The time of the last line that the joiner was given. */
  readonly timeNanos: bigint | undefined;
  readonly partial: TextEntry | undefined;
  readonly joiner: JoinerState | undefined;
  /** The state of event time detection. */
  readonly times: Buffer | undefined;
}

export interface ProcessorState {
  /** A checksum of the settings that decide where records end. */
  readonly configuration: number;
  readonly outputs: readonly OutputState[];
}

export function encodeState({ configuration, outputs }: ProcessorState): Buffer {
  const version = outputs.some(({ times }) => times !== undefined) ? 2 : 1;
  const parts: (number | Buffer)[] = [version, configuration];
  const addEntries = (entries: readonly TextEntry[]): void => {
    parts.push(entries.length);
    for (const { offset, cutBytes, timeNanos, problem, buffer, start, end } of entries) {
      const problemBytes = problem === undefined ? noBytes : Buffer.from(problem);
      parts.push(offset, cutBytes, bytesOfTime(timeNanos), problemBytes, buffer.subarray(start, end));
    }
  };
  for (const { stream, timeNanos, partial, joiner, times } of outputs) {
    parts.push(stream, bytesOfTime(timeNanos));
    addEntries(partial === undefined ? [] : [partial]);
    parts.push(joiner?.phase ?? 0, joiner?.memory ?? noBytes);
    addEntries(joiner?.held ?? []);
    if (version > 1) parts.push(times ?? noBytes);
  }
  let size = 0;
  for (const part of parts)
    size += typeof part === 'number' ? varintBytes(part) : varintBytes(part.length) + part.length;
  const state = Buffer.allocUnsafeSlow(size);
  let at = 0;
  for (const part of parts) {
    at = writeVarint(state, at, typeof part === 'number' ? part : part.length);
    if (typeof part !== 'number') at += part.copy(state, at);
  }
  return state;
}

/**
 * The entries are views of `state`.
 * @throws Error if the state is damaged or has a later version
 */
export function decodeState(state: Buffer): ProcessorState {
  let at = 0;
  const number = (): number => {
    const value = readVarint(state, at, (problem) => new Error(problem));
    at += varintBytes(value);
    return value;
  };
  const bytes = (): Buffer | undefined => {
    const length = number();
    if (length > state.length - at) throw new Error('it ends too early');
    return length === 0 ? undefined : state.subarray(at, (at += length));
  };
  const entries = (): TextEntry[] => {
    const list: TextEntry[] = [];
    for (let count = number(); count > 0; count -= 1) {
      const entry = new TextEntry();
      entry.offset = number();
      entry.cutBytes = number();
      entry.timeNanos = bytes()?.readBigInt64LE();
      entry.problem = bytes()?.toString();
      entry.buffer = bytes() ?? noBytes;
      entry.end = entry.buffer.length;
      list.push(entry);
    }
    return list;
  };
  const found = number();
  if (found < 1 || found > latestVersion)
    throw new Error(`it has version ${found}, and this agent reads up to version ${latestVersion}`);
  const configuration = number();
  const outputs: OutputState[] = [];
  while (at < state.length) {
    const stream = number();
    if (stream > 2) throw new Error(`it names the output ${stream}`);
    const timeNanos = bytes()?.readBigInt64LE();
    const [partial] = entries();
    const joiner = { phase: number(), memory: bytes(), held: entries() };
    outputs.push({ stream, timeNanos, partial, joiner, times: found > 1 ? bytes() : undefined });
  }
  if (outputs.length === 0) throw new Error('it ends too early');
  return { configuration, outputs };
}

/** The size of the text that is in no record yet. A state that cannot be read counts whole. */
export function heldBytesOf(state: Buffer): number {
  try {
    const entries = decodeState(state).outputs.flatMap(({ partial, joiner }) => [partial, ...(joiner?.held ?? [])]);
    return entries.reduce((sum, entry) => sum + (entry?.end ?? 0), 0);
  } catch {
    return state.length;
  }
}

function bytesOfTime(nanos: bigint | undefined): Buffer {
  if (nanos === undefined) return noBytes;
  const bytes = Buffer.allocUnsafe(8);
  bytes.writeBigInt64LE(nanos);
  return bytes;
}
