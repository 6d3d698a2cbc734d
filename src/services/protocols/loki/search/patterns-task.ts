/** Runs in the query pool, and renders messages of FindPatterns as Loki's response. */
import { FindPatternsResponse } from '../../../../lib/proto/generated/logboom/v1/query.js';
import { renderingTask } from '../../http/search/rendering.js';
import type { Messages } from '../../http/search/searches.js';

export interface PatternsJob extends Messages {
  readonly startUnixMs: number;
  readonly stepMs: number;
  readonly warnings: readonly string[] | undefined;
}

export const lokiPatternsTask = renderingTask('loki-patterns', (job: PatternsJob) => {
  const secondOf = (step: number): number => Math.floor((job.startUnixMs + step * job.stepMs) / 1000);
  const data = FindPatternsResponse.decode(Buffer.concat(job.messages)).patterns.map(({ pattern, level, trend }) => ({
    pattern,
    level,
    samples: trend.flatMap((count, step) => (count > 0 ? [[secondOf(step), count]] : [])),
  }));
  return JSON.stringify({ status: 'success', data, warnings: job.warnings });
});
