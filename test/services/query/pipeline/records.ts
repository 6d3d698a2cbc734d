/** Runs pipelines over records that are written out in a test. */
import type { PipelineEntry, QueryPipeline, RecordView } from '../../../../src/services/query/common/records.js';
import { parseQuery } from '../../../../src/services/query/logql/parse.js';
import { compilePipeline } from '../../../../src/services/query/pipeline/pipeline.js';

export type Values = Readonly<Record<string, string>>;

/** 2024-03-09T22:05:07.012345678Z, a Saturday. */
const timeNanos = 1_710_021_907_012_345_678n;

/** The line stands between other bytes, as in a batch, which no stage may see. */
export function recordOf(line: string | Uint8Array, labels: Values = {}, attributes: Values = {}): RecordView {
  const [before, after] = [Buffer.from('{"outside":"a'), Buffer.from('b"} outside=1 ERROR')];
  const bytes = Buffer.concat([before, Buffer.from(line), after]);
  const attributeMap = new Map(Object.entries(attributes));
  return {
    seq: 0,
    bytes,
    start: before.length,
    end: bytes.length - after.length,
    labels: new Map(Object.entries(labels)),
    timeNanos: () => timeNanos,
    attributes: () => attributeMap,
  };
}

/** @param query may leave out an empty selector */
export function pipelineOf(query: string): QueryPipeline {
  const text = query.startsWith('{') ? query : `{} ${query}`;
  const log = parseQuery(text);
  if (log.type !== 'log') throw new Error(`${text} is no log query`);
  return compilePipeline(text, log);
}

export function run(query: string, ...record: Parameters<typeof recordOf>): PipelineEntry | undefined {
  return pipelineOf(query).run(recordOf(...record));
}

export function lineOf(entry: PipelineEntry | undefined): string | undefined {
  return entry && Buffer.from(entry.line()).toString();
}

/** Of all kinds, but for `detected_level`. */
export function labelsOf(entry: PipelineEntry | undefined): Values | undefined {
  if (entry === undefined) return undefined;
  const { labels, attributes, parsed } = entry.fields();
  return Object.fromEntries([...labels, ...attributes, ...parsed].filter(([name]) => name !== 'detected_level'));
}

export function refusalOf(query: string): unknown {
  try {
    return pipelineOf(query);
  } catch (error) {
    return error;
  }
}
