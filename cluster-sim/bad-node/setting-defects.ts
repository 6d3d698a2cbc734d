import { isLogboomError } from '../../src/lib/base/errors.js';
import type { Api } from '../../src/server/api/api.js';
import type { Cluster } from '../nodes/cluster.js';
import { withExposedRecords } from './clock-defects.js';
import type { Defect } from './defect.js';

const downMs = 200;
const createEveryMs = 700;
const odd = { newTopics: { retentionAgeMs: 1000, retentionForAll: true, deleteEmptyAfterMs: 1000 } };
const created = 'topics created beside odd settings';

export const settingDefects: readonly Defect[] = [
  {
    name: 'has settings that delete more',
    required: [created],
    adapt: withExposedRecords,
    spoil: ({ cluster, node, random }) => {
      const restartWith = (settings: typeof odd | object): void => {
        if (node.memberProgram !== undefined) node.memberProgram.oddSettings = settings;
        node.crash('process', downMs);
      };
      const topics: string[] = [];
      let attempts = 0;
      const step = (): void => {
        if (!cluster.faultsOn) return;
        const server = random.pick([node, random.pick(cluster.nodes)]).memberProgram?.server;
        if (server?.health.readiness.healthy) void createAndCheck(cluster, server.api, `odd-${attempts++}`, topics);
        cluster.world.after(createEveryMs, step);
      };
      restartWith(odd);
      step();
      return () => restartWith({});
    },
  },
];

/** Senders and operators create empty topics in turn. The sound nodes keep all of them for ever. */
async function createAndCheck(cluster: Cluster, api: Api, name: string, topics: string[]): Promise<void> {
  const invariant = 'one-setting-deletes-nothing';
  let asked = name;
  try {
    const { topic } = await api.call(topics.length % 2 === 0 ? 'EnsureTopic' : 'CreateTopic', { name }, {});
    cluster.count(created);
    topics.push(name);
    const ageMs = topic?.config?.retentionAgeMs;
    cluster.verdict.require(ageMs !== odd.newTopics.retentionAgeMs, invariant, () => `${name} keeps only ${ageMs} ms`);
    asked = topics[0] ?? name;
    await api.call('GetTopic', { name: asked }, {});
  } catch (error) {
    if (!isLogboomError(error)) throw error;
    cluster.verdict.require(error.reason !== 'STREAM_NOT_FOUND', invariant, () => `${asked} was deleted`);
  }
}
