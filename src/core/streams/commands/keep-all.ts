/** A topic that keeps every record takes no retention. Apply decides, so two racing requests cannot set one each. */
import { topicOfStream } from '../../../lib/base/shards.js';
import { contradictsKeepAll } from '../../../lib/base/topic-settings.js';
import type { RefusedResult, StreamConfig } from '../common/types.js';
import { refused } from './apply-context.js';

/** @param config as it would be after the command */
export function refusedByKeepAll(stream: string, config: StreamConfig): RefusedResult | undefined {
  if (!contradictsKeepAll(config)) return undefined;
  const topic = topicOfStream(stream);
  return refused(
    'INVALID_ARGUMENT',
    `Topic ${JSON.stringify(topic)} cannot both keep every record and have a retention. ` +
      'Give `--retention-age 0 --retention-bytes 0` with `--keep-all on`, or `--keep-all off` with the retention.',
    { field: 'keep_all', topic },
  );
}
