/** The tasks that the query pool runs for a search. */
import { freeBytes } from '../../../lib/platform/free-bytes.js';
import type { Task } from '../../../lib/platform/worker-pool.js';
import { topicLabel } from '../common/records.js';
import type { Query } from '../common/syntax.js';
import { filterBatches, searchBatches } from './batch-scan.js';
import type { FilterInput, FilterOutput, ScanInput, ScanOutput } from './batch-scan.js';
import { leafPipelinesOf, pipelineOf, queryOf } from './compiled.js';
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
  run: searchSegments,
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

export const scanTasks = [
  planTask,
  searchSegmentsTask,
  selectSeqsTask,
  readRowsTask,
  scanTask,
  filterTask,
  mergeSourcesTask,
];
