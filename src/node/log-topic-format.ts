import { levelAndTimeOf } from '../lib/own-logs/log-topic.js';
import type { Format } from '../services/ingest/format.js';

/** The lines of the node's own log. The option is the node's name. */
export const ownLogFormat: Format<string> = {
  name: 'own-log',
  decode(body, out, node) {
    const labels = out.labels([['node', node]]);
    for (const line of body.toString().split('\n').slice(0, -1)) {
      const { level, timeNanos } = levelAndTimeOf(line);
      out.begin();
      out.text(line);
      out.timestamp(timeNanos);
      out.attribute('level', level);
      out.end(labels);
    }
  },
};
