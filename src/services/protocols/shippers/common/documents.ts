/** How the documents of shippers become records: as JSON Lines do, with the field names that shippers use. */
import { JsonError } from '../../../../lib/parsers/common/json-scanner.js';
import type { JsonOptions } from '../../http/records/json-records.js';

export const usualFields: JsonOptions = {
  isShipped: true,
  labels: [],
  keyFields: [],
  messageFields: ['message', 'log', 'msg'],
  timeFields: ['@timestamp', 'timestamp', 'time'],
  // Labels choose the shard, so these are fields that stay the same for a source. Each sender spells them its own way.
  labelFields: [
    ...['host', 'host.name', 'app', 'service.name', 'log.file.path', 'container.name', 'container_name'],
    ...['kubernetes.namespace', 'kubernetes.pod.name', 'kubernetes.container.name'],
    ...['kubernetes.namespace_name', 'kubernetes.pod_name', 'kubernetes.container_name', 'kubernetes.pod_namespace'],
  ],
};

/** Describes a JsonError in a document that begins at `start`, and throws any other error. */
export function jsonProblemOf(error: unknown, start: number): string {
  if (!(error instanceof JsonError)) throw error;
  return error.kind === 'limit'
    ? error.message
    : `invalid JSON at byte ${error.position - start + 1}: ${error.message}`;
}
