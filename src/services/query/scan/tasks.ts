/** The tasks that the query pool runs for a search. */
import { isLogboomError } from '../../../lib/base/errors.js';
import { freeBytes } from '../../../lib/platform/free-bytes.js';
import type { Task } from '../../../lib/platform/worker-pool.js';
import { topicLabel } from '../common/records.js';
import type { Query } from '../common/syntax.js';
import { filterBatches, searchBatches } from './batch-scan.js';
import type { FilterInput, FilterOutput, ScanInput, ScanOutput } from './batch-scan.js';
import { queryOf } from '../pipeline/query-cache.js';
import { duringSearch } from '../segment/scan-cache.js';
import { leafPipelinesOf, pipelineOf } from './compiled.js';
import { readSegmentRows, type BlocksInput, type RowsInput, type RowsOutput } from './segment-rows.js';
import { searchSegments, type SegmentsInput, type SegmentsOutput } from './segment-search.js';
import { selectSeqs, type SeqsOutput } from './seq-selection.js';
import { mergeSources } from './source-list.js';

interface QueryPlan {
  readonly query: Query;
  /**
   * The topics that the query can match at all: one list for a log query, and one for each range aggregation of a
   * metric query.
   */
  readonly topics: readonly (readonly string[])[];
}

/** @throws LogboomError QUERY_INVALID, QUERY_NOT_SUPPORTED */
export const planTask: Task<{ readonly query: string; readonly topics: readonly string[] }, QueryPlan> = {
  name: 'plan-query',
  run({ query: text, topics }) {
    const query = queryOf(text);
    const pipelines = query.type === 'log' ? [pipelineOf(text)] : leafPipelinesOf(text);
    // Other labels are unknown here, so the pipeline must treat them as possible attributes.
    const isOpen = (name: string): boolean => name !== topicLabel;
    return {
      query,
      topics: pipelines.map((pipeline) =>
        topics.filter((topic) => pipeline.judge(new Map([[topicLabel, topic]]), isOpen) !== 'none'),
      ),
    };
  },
};

export const searchSegmentsTask: Task<SegmentsInput, SegmentsOutput> = {
  name: 'search-segments',
  run: (input) => duringSearch(input.searchNumber, () => searchSegments(input)),
  moved: (output) => (output.type === 'searched' ? [output.hits.bytes.buffer] : []),
};

/** SQL uses the next two tasks. */
export const selectSeqsTask: Task<BlocksInput, SeqsOutput> = { name: 'select-seqs', run: selectSeqs };
export const readRowsTask: Task<RowsInput, RowsOutput> = { name: 'read-rows', run: readSegmentRows };

export const scanTask: Task<ScanInput, ScanOutput> = {
  name: 'scan-batches',
  run(input) {
    const output = searchBatches(input);
    freeBytes(input.batches.payloads);
    return output;
  },
  moved: ({ hits }) => [hits.bytes.buffer],
};

/** Filtered tails use this task. */
export const filterTask: Task<FilterInput, FilterOutput> = { name: 'filter-batches', run: filterBatches };

/** Partials, and the output, are encoded ListSourcesResponses. */
export const mergeSourcesTask: Task<{ readonly partials: readonly Uint8Array[]; readonly limit: number }, Uint8Array> =
  {
    name: 'merge-sources',
    run: ({ partials, limit }) => mergeSources(partials, limit),
  };

export interface BundledJob {
  readonly name: string;
  readonly input: unknown;
}

export interface BundledOutput {
  readonly output: unknown;
  readonly elapsedMs: number;
}

const bundledTasks: readonly Task<never, unknown>[] = [searchSegmentsTask, scanTask, mergeSourcesTask];
/** No further task of a bundle begins after this time. */
const bundleMs = 20;

/**
 * Runs the small tasks of several shards. The outputs end where the time was over or a task was refused. The caller runs the
 * others by themselves, so each gets its own error.
 */
export const bundleTask: Task<readonly BundledJob[], BundledOutput[]> = {
  name: 'run-bundle',
  run(jobs) {
    const outputs: BundledOutput[] = [];
    const untilMs = performance.now() + bundleMs;
    for (const { name, input } of jobs) {
      const startMs = performance.now();
      if (startMs > untilMs) break;
      try {
        const output = (bundledTasks.find((task) => task.name === name) as Task<never, unknown>).run(input as never);
        outputs.push({ output, elapsedMs: performance.now() - startMs });
      } catch (error) {
        if (isLogboomError(error)) break;
        throw error;
      }
    }
    return outputs;
  },
};

export const scanTasks = [
  bundleTask,
  planTask,
  searchSegmentsTask,
  selectSeqsTask,
  readRowsTask,
  scanTask,
  filterTask,
  mergeSourcesTask,
];
