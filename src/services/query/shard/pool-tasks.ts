/** The tasks of a search, for the main thread: their types and names, without the parser and the pipeline that they load. */
import type { TaskName } from '../../../lib/platform/worker-pool.js';
import type * as metrics from '../metrics/tasks.js';
import type * as scan from '../scan/tasks.js';

export const planTask: TaskName<typeof scan.planTask> = { name: 'plan-query' };
export const searchSegmentsTask: TaskName<typeof scan.searchSegmentsTask> = { name: 'search-segments' };
export const selectSeqsTask: TaskName<typeof scan.selectSeqsTask> = { name: 'select-seqs' };
export const readRowsTask: TaskName<typeof scan.readRowsTask> = { name: 'read-rows' };
export const scanTask: TaskName<typeof scan.scanTask> = { name: 'scan-batches' };
export const filterTask: TaskName<typeof scan.filterTask> = { name: 'filter-batches' };
export const mergeSourcesTask: TaskName<typeof scan.mergeSourcesTask> = { name: 'merge-sources' };
export const bundleTask: TaskName<typeof scan.bundleTask> = { name: 'run-bundle' };
export const mergeSamplesTask: TaskName<typeof metrics.mergeSamplesTask> = { name: 'merge-samples' };
export const evaluateTask: TaskName<typeof metrics.evaluateTask> = { name: 'evaluate' };
export const joinSeriesTask: TaskName<typeof metrics.joinSeriesTask> = { name: 'join-series' };
