/** Logs of Kafka and MQTT programs have a `topic` of their own. A query written for Loki means that one. */
import { isLogboomError } from '../../../../lib/base/errors.js';
import { inLokiMode } from '../../../query/common/loki-mode.js';
import type { TimeRange } from '../../../query/common/records.js';
import type { Searches } from '../../http/search/searches.js';
import { rangeFields, type LokiRequest } from './request.js';
import type { lokiTopicTask } from './text-tasks.js';

const warning =
  'In Logboom, the label topic names the topic that a record is stored in. ' +
  'These records have a label or field of that name too: write topic_extracted for it.';

/** @param range the query's time range, not extended by its windows */
export async function topicWarning(
  searches: Searches,
  request: LokiRequest,
  range: TimeRange,
  hasNoTopic: boolean,
): Promise<string | false> {
  const { exchange, tenants } = request;
  const query = request.query();
  if (!query.includes('topic')) return false;
  const plan = await searches.run<typeof lokiTopicTask>(exchange, 'loki-topic', { query, hasNoTopic });
  if (plan === true) return warning;
  const startNanos = range.startNanos - plan.reachNanos;
  const asked = { ...tenants, ...rangeFields({ ...range, startNanos }), direction: 1, limit: 1 } as const;
  try {
    for (const probe of plan.probes) {
      const { count } = await searches.query(exchange, { ...asked, query: inLokiMode(probe), allowPartial: true });
      if (count > 0) return warning;
    }
    return false;
  } catch (error) {
    if (!isLogboomError(error)) throw error;
    return `It is not known whether these records have a topic of their own, which is named topic_extracted: ${error.message}`;
  }
}
