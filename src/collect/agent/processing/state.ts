/**
 * Encodes a processor's buffered data for a checkpoint. Numbers are varints, and `bytes` is a length and that many
 * bytes.
 *
 *     state  = version(1, 2, 4) configuration *output
 *     output = stream(0 none, 1 stdout, 2 stderr) time  count(0, 1) *entry  phase memory(bytes) count *entry
 *              [times(bytes)] [pieces]
 *     entry  = offset cutBytes time problem(bytes) text(bytes)
 *     time   = bytes: none, or nanoseconds as a signed 64-bit integer, little-endian
 *     pieces = sentBytes sentHead(bytes) carried(0 none, 1 dropped, 2 unknown, 3 text) text(bytes)
 *
 * The first entries of an output are its partial line, the others are those of its joiner. `times` is JSON and came with
 * version 2, and `pieces` came with version 4. A state has the lowest version that holds it, so that earlier releases can
 * read it. Versions 3 and 5 are in state-cipher.ts.
 */
import { readVarint, varintBytes, writeVarint } from '../../../lib/base/varint.js';
import { headless, TextEntry } from './entry.js';
import type { JoinerState } from './joiner.js';
import { noPieces, type PiecesState } from './record-pieces.js';
import { outlineIn } from './state-cipher.js';

const versions = [1, 2, 4];
const carriedKinds = [undefined, 'dropped', 'unknown'] as const;
const carriedText = carriedKinds.length;
const noBytes: Buffer = Buffer.alloc(0);

export interface OutputState {
  readonly stream: number;
  /** The time of the last line that the joiner was given. */
  readonly timeNanos: bigint | undefined;
  readonly partial: TextEntry | undefined;
  /** See `Joiner.standInFor`. Only an outline stores it, as the text of `partial`. */
  readonly standIn?: string | undefined;
  readonly joiner: JoinerState | undefined;
  /** The state of event time detection. */
  readonly times: Buffer | undefined;
  readonly pieces: PiecesState | undefined;
}

export interface ProcessorState {
  /** A checksum of the settings that decide where records end. */
  readonly configuration: number;
  readonly outputs: readonly OutputState[];
}

export function encodeState({ configuration, outputs }: ProcessorState): Buffer {
  const version = outputs.some(({ pieces }) => pieces) ? 4 : outputs.some(({ times }) => times) ? 2 : 1;
  const parts: (number | Buffer)[] = [version, configuration];
  const addEntries = (entries: readonly TextEntry[]): void => {
    parts.push(entries.length);
    for (const { offset, cutBytes, timeNanos, problem, buffer, start, end } of entries) {
      const problemBytes = problem === undefined ? noBytes : Buffer.from(problem);
      parts.push(offset, cutBytes, bytesOfTime(timeNanos), problemBytes, buffer.subarray(start, end));
    }
  };
  for (const { stream, timeNanos, partial, joiner, times, pieces = noPieces } of outputs) {
    parts.push(stream, bytesOfTime(timeNanos));
    addEntries(partial === undefined ? [] : [partial]);
    parts.push(joiner?.phase ?? 0, joiner?.memory ?? noBytes);
    addEntries(joiner?.held ?? []);
    if (version > 1) parts.push(times ?? noBytes);
    if (version < 4) continue;
    const { sentBytes, sentHead, carried } = pieces;
    parts.push(
      sentBytes,
      sentHead,
      ...(Buffer.isBuffer(carried) ? [carriedText, carried] : [carriedKinds.indexOf(carried), noBytes]),
    );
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
  const pieces = (): PiecesState => {
    const sentBytes = number();
    const sentHead = bytes() ?? noBytes;
    const kind = number();
    const text = bytes();
    return { sentBytes, sentHead, carried: kind === carriedText ? (text ?? noBytes) : carriedKinds[kind] };
  };
  const found = number();
  if (!versions.includes(found)) throw new Error(`it has version ${found}, which this agent does not know`);
  const configuration = number();
  const outputs: OutputState[] = [];
  while (at < state.length) {
    const stream = number();
    if (stream > 2) throw new Error(`it names the output ${stream}`);
    const timeNanos = bytes()?.readBigInt64LE();
    const [partial] = entries();
    const joiner = { phase: number(), memory: bytes(), held: entries() };
    outputs.push({
      stream,
      timeNanos,
      partial,
      joiner,
      times: found > 1 ? bytes() : undefined,
      pieces: found > 2 ? pieces() : undefined,
    });
  }
  if (outputs.length === 0) throw new Error('it ends too early');
  return { configuration, outputs };
}

/**
 * Returns the state without its text, which is enough to find the end of an open record. `cutBytes` has the size of
 * each entry's text.
 *
 * @param isSecret whether a line that a joiner remembers must be left out too
 */
export function outlineOf({ configuration, outputs }: ProcessorState, isSecret: (line: Buffer) => boolean): Buffer {
  const emptied = ({ offset, timeNanos, start, end }: TextEntry, standIn = ''): TextEntry =>
    Object.assign(new TextEntry(), {
      offset,
      timeNanos,
      cutBytes: end - start,
      buffer: Buffer.from(standIn),
      end: standIn.length,
    });
  const outlines = outputs.map(({ partial, joiner, pieces, ...rest }): OutputState => {
    const memory = joiner?.rememberedLine && isSecret(joiner.rememberedLine) ? undefined : joiner?.memory;
    return {
      ...rest,
      partial: partial && emptied(partial, rest.standIn),
      joiner: joiner && { phase: joiner.phase, memory, held: joiner.held.map((entry) => emptied(entry)) },
      pieces: pieces && {
        sentBytes: pieces.sentBytes,
        sentHead: noBytes,
        carried: Buffer.isBuffer(pieces.carried) ? 'unknown' : pieces.carried,
      },
    };
  });
  return encodeState({ configuration, outputs: outlines });
}

/** Returns the state of an outline. Its entries are `headless`, and have blanks in the place of their text. */
export function decodeOutline(outline: Buffer): ProcessorState {
  const state = decodeState(outline);
  for (const entry of state.outputs.flatMap(entriesOf)) {
    const buffer = Buffer.from(entry.buffer.toString().padStart(entry.cutBytes));
    Object.assign(entry, { buffer, end: buffer.length, cutBytes: 0, problem: headless });
  }
  return state;
}

/** The size of the text that is in no record yet. A state that cannot be read counts whole. */
export function heldBytesOf(state: Buffer): number {
  const unsentBytes = (output: OutputState): number => {
    const heldBytes = entriesOf(output).reduce((sum, { end }) => sum + end, 0);
    return Math.max(0, heldBytes - Math.max(0, (output.pieces?.sentBytes ?? 0) - 1));
  };
  try {
    const outline = outlineIn(state);
    const { outputs } = outline ? decodeOutline(outline) : decodeState(state);
    return outputs.reduce((sum, output) => sum + unsentBytes(output), 0);
  } catch {
    return state.length;
  }
}

function entriesOf({ partial, joiner }: OutputState): TextEntry[] {
  return [...(joiner?.held ?? []), ...(partial ? [partial] : [])];
}

function bytesOfTime(nanos: bigint | undefined): Buffer {
  if (nanos === undefined) return noBytes;
  const bytes = Buffer.allocUnsafe(8);
  bytes.writeBigInt64LE(nanos);
  return bytes;
}
