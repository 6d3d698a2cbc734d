import { agentLogTopic } from '../../lib/base/shards.js';
import type { LogboomClient } from '../../client/client.js';
import { levelAndTimeOf } from '../../lib/own-logs/log-topic.js';
import type { TopicStore } from '../../lib/own-logs/log-topic.js';

/** Writes the agent's own log to its topic. The client has no logger, and this bypasses delivery, so it causes no lines. */
export function agentLogStore(client: LogboomClient, host: string): TopicStore {
  return {
    async store(lines, signal) {
      const records = lines.map((line) => {
        const { level, timeNanos } = levelAndTimeOf(line);
        return { value: line.slice(0, -1), timestampNanos: timeNanos, attributes: { level } };
      });
      await client.topics.ensure(agentLogTopic, { signal });
      await client.append(agentLogTopic, records, { labels: { host }, signal });
    },
  };
}
