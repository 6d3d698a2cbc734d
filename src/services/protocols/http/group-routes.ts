/** `/v1/groups`: consumer groups with their lag, with the field names of proto/. */
import type { Api } from '../../../server/api/for-protocols.js';
import { GroupProtocol, type GroupSummary } from '../../../lib/proto/generated/logboom/v1/groups.js';
import { isSet } from './records/read-query.js';
import type { HttpRoute } from './server/exchange.js';
import { route } from './server/json-route.js';

const protocolNames: ReadonlyMap<number, string> = new Map([
  [GroupProtocol.GROUP_PROTOCOL_NATIVE, 'native'],
  [GroupProtocol.GROUP_PROTOCOL_KAFKA, 'kafka'],
]);

const summaryOf = (group: GroupSummary): object => ({
  ...group,
  protocol: protocolNames.get(group.protocol) ?? 'none',
});

export function groupRoutes(api: Api): HttpRoute[] {
  return [
    route('GET', '/v1/groups', ['topic', 'with_lag', 'limit', 'page_token'], async ({ context }, query) => {
      const request = {
        topic: query.text('topic'),
        withLag: isSet(query, 'with_lag'),
        pageSize: query.count('limit', 1000),
        pageToken: query.text('page_token'),
      };
      const { groups, nextPageToken } = await api.call('ListGroups', request, context);
      return [200, { groups: groups.map(summaryOf), nextPageToken }];
    }),
    route('GET', '/v1/groups/:name', [], async ({ params, context }) => {
      const { group, ...details } = await api.call('DescribeGroup', { group: params['name'] }, context);
      return [200, { ...(group && summaryOf(group)), ...details }];
    }),
  ];
}
