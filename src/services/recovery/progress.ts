/**
 * What a shard has got from recoveries. Each source shard has a producer in it, whose checkpoint lists the seqs that were copied.
 * A source may itself hold copies of an earlier source's records. The earlier source's checkpoint then names that detour.
 */
import * as z from 'zod';
import { forkSeqOf, type StreamView } from '../../core/streams/index.js';
import { asBuffer } from '../../lib/base/byte-buffer.js';
import type { Api, RequestContext } from '../../server/api/index.js';
import { decodeMessage, encodeMessage } from '../../server/cluster/index.js';
import { countOf, covers, overlaps, type SeqRange } from './seq-ranges.js';

/** Records of one source that lie, as copies, in another shard. */
export interface Copies {
  /** The producer that stands for the source. */
  readonly producerId: string;
  /** The seqs that the records had in the source. */
  readonly seqs: readonly SeqRange[];
  /** The copies lie within these seqs of the other shard. */
  readonly span: SeqRange;
  /** Whether the span is known to have all of the records. */
  readonly isWhole: boolean;
  /** Whether the span is known to have nothing else. */
  readonly isAlone: boolean;
  /** Whether the records have kept their seqs. */
  readonly isInPlace?: boolean;
}

/** Copies in the shard for which `via` stands. They have arrived as far as that producer has copied their span. */
export interface Detour extends Pick<Copies, 'seqs' | 'span' | 'isWhole'> {
  readonly via: string;
}

export interface Progress {
  readonly producerId: string;
  readonly nextRecordNumber: number;
  readonly version: number;
  readonly copied: readonly SeqRange[];
  /** No copy lies below this seq of the target. */
  readonly startSeq: number;
  readonly detours: readonly Detour[];
}

/** The seqs of a source whose records a target has got, for certain or perhaps. */
export interface Received {
  readonly certain: readonly SeqRange[];
  readonly possible: readonly SeqRange[];
}

interface Checkpoint extends Pick<Progress, 'nextRecordNumber' | 'version'> {
  readonly entries: readonly { readonly key: string; readonly value: Uint8Array }[];
}

export type ProgressReader = (producerId: string) => Promise<Progress>;

export const producerPrefix = 'recovery/';
const progressKey = 'progress';
const rangeSchema = z.object({ fromSeq: z.number(), toSeq: z.number() });
const progressSchema = z.object({
  copied: z.array(rangeSchema),
  startSeq: z.number(),
  detours: z.array(z.object({ via: z.string(), seqs: z.array(rangeSchema), span: rangeSchema, isWhole: z.boolean() })),
});

type Source = Pick<StreamView, 'epoch'> & Partial<Pick<StreamView, 'forks' | 'recovery'>>;

/** A restore changes the epoch, and must not make the records look uncopied. A recovered stream is a source of its own. */
export const producerOf = ({ epoch, forks, recovery }: Source): string =>
  `${producerPrefix}${recovery?.beganMs ? epoch : (forks?.[0]?.epoch ?? epoch)}`;

/** Returns the records that a recovered stream has of the streams that it came from. */
export function inheritedBy(stream: StreamView): Copies[] {
  if (!stream.recovery?.beganMs) return [];
  return stream.forks.map(({ epoch }) => {
    const span = { fromSeq: stream.firstSeq, toSeq: forkSeqOf(stream, epoch) ?? 0 };
    return { producerId: producerOf({ epoch }), seqs: [span], span, isWhole: true, isAlone: true, isInPlace: true };
  });
}

export function progressOf(producerId: string, { nextRecordNumber, version, entries }: Checkpoint): Progress {
  const entry = entries.find(({ key }) => key === progressKey);
  const saved = entry && decodeMessage(producerId, progressSchema, entry.value);
  return { producerId, nextRecordNumber, version, copied: [], startSeq: 0, detours: [], ...saved };
}

export function checkpointOf({ version, copied, startSeq, detours }: Progress): {
  version: number;
  set: { key: string; value: Buffer }[];
} {
  return { version, set: [{ key: progressKey, value: asBuffer(encodeMessage({ copied, startSeq, detours })) }] };
}

export function progressReader(api: Api, stream: string, context: RequestContext): ProgressReader {
  return async (producerId) =>
    progressOf(producerId, await api.call('ReadCheckpoint', { stream, producerId }, context));
}

export async function receivedOf(producerId: string, read: ProgressReader): Promise<Received> {
  const { copied, detours } = await read(producerId);
  const certain = [...copied];
  const possible: SeqRange[] = [];
  for (const { via, seqs, span, isWhole } of detours) {
    const passed = (await read(via)).copied;
    if (isWhole && covers(passed, [span])) certain.push(...seqs);
    else if (overlaps(passed, [span])) possible.push(...seqs);
  }
  return { certain, possible };
}

/** Returns the copies in a shard, from the progress of all of its recoveries. */
export function copiesOf(recoveries: readonly (Progress & { readonly lastSeq: number })[]): Copies[] {
  const copies: Copies[] = [];
  const detours = recoveries.flatMap(({ producerId, detours }) => detours.map((each) => ({ ...each, producerId })));
  for (const { producerId, nextRecordNumber, copied, startSeq, lastSeq } of recoveries) {
    if (nextRecordNumber === 0 || copied.length === 0) continue;
    const span = { fromSeq: startSeq, toSeq: lastSeq + 1 };
    copies.push({ producerId, seqs: copied, span, isWhole: true, isAlone: countOf([span]) === nextRecordNumber });
    for (const detour of detours) {
      if (detour.via !== producerId || !overlaps(copied, [detour.span])) continue;
      const isWhole = detour.isWhole && covers(copied, [detour.span]);
      copies.push({ producerId: detour.producerId, seqs: detour.seqs, span, isWhole, isAlone: false });
    }
  }
  return copies;
}
