/** What only running nodes show: the JSON and exit codes of commands, HTTP answers, and the labels of metrics. */
import { writeFileSync } from 'node:fs';
import path from 'node:path';
import { expect } from 'vitest';
import type { LogboomClient } from '../../../src/client/index.js';
import { ClusterHosts } from '../../integration/support/cluster-hosts.js';
import { freePorts } from '../../integration/support/free-ports.js';
import type { ServerHost } from '../../integration/support/server-process.js';
import { temporaryDirectory } from '../../integration/support/temporary-directory.js';
import { jsonLines } from '../support/build.js';
import type { Build } from '../support/build.js';
import { fixtureSettings, withRepository } from '../support/contents.js';
import { jsonFacts, labelFacts, Session } from './output.js';

/** The command line of one build against three nodes of another, or of the same. `verifier` runs `snapshot verify`. */
export async function sessionFacts(commandLine: Build, server: Build, verifier = commandLine): Promise<string[]> {
  const repository = temporaryDirectory();
  const cluster = await ClusterHosts.make({
    ...fixtureSettings,
    ...withRepository(repository),
    trim: { delayMs: '1h' },
    // So that a replica has somewhere to move to.
    cluster: { replicationFactor: 2 },
  });
  for (const host of cluster.hosts) host.program = server.server;
  await cluster.start();
  const session = new Session(
    commandLine,
    cluster.hosts.map(({ address }) => address),
  );
  const directory = temporaryDirectory();

  await useStreams(session, await commandLine.client({ address: cluster.node(1).address }), directory);
  await useSnapshots(session, { server, verifier }, repository, directory);
  await administer(session, cluster, directory);
  const http = await Promise.all(cluster.hosts.map(httpFacts));
  await cluster.killAll();
  await useTokens(session, directory);
  await useLocalCluster(session, directory);
  return [...session.facts, ...http.flat()];
}

async function useStreams(session: Session, client: LogboomClient, directory: string): Promise<void> {
  await session.run('stream create', ['web', '--retention-age', '7d']);
  const log = path.join(directory, 'web.log');
  writeFileSync(log, 'one\ntwo\nunfinished');
  await session.run('append', ['web', log, '--producer', 'shipper'], { env: { XDG_STATE_HOME: directory } });
  await client.append('web', [{ value: Buffer.of(0xff), timestampNanos: 1n, attributes: { level: 'warn' } }]);
  await session.run('read', ['web']);
  await session.run('read', ['web', '--limit', '1']);
  await session.run('read', ['web', '--to', '1']);
  await session.run('tail', ['web', '--limit', '3']);
  await session.run('context', ['web', '1']);
  await session.run('stream update', ['web', '--retention-bytes', '1GiB']);
  await session.run('stream describe', ['web']);
  await session.run('stream list');
  await session.run('stream create', ['other']);
  await session.run('stream delete', ['other']);
  await session.fail('read other');
  await session.fail('read');
}

async function useSnapshots(
  session: Session,
  { server, verifier }: { server: Build; verifier: Build },
  repository: string,
  directory: string,
): Promise<void> {
  await expect.poll(() => session.run('trim explain', ['1'])).toContain('NO_SNAPSHOT');
  await session.run('trim', ['1', '--dry-run']);
  await session.run('status');
  await session.run('cluster status');
  await session.run('snapshot create', ['--all']);
  await session.run('snapshot list');
  await expect.poll(() => session.run('trim explain', ['1'])).toContain('DELAY');
  await session.run('snapshot verify', ['--repository', repository], {}, verifier);
  const restored = ['--data-dir', path.join(directory, 'restored'), '--partitions', `${fixtureSettings.partitions}`];
  // It writes a data directory, so it takes a build of the snapshots' feature level; going-back.long.test.ts has the refusal.
  await session.run('snapshot restore', ['--repository', repository, ...restored], {}, server);
}

async function administer(session: Session, cluster: ClusterHosts, directory: string): Promise<void> {
  const config = path.join(directory, 'node.json');
  const { settings, port } = cluster.node(1);
  writeFileSync(config, JSON.stringify({ ...settings, port }));
  await session.run('cluster init', ['--config', config]);
  await session.run('cluster set');
  // Nothing moves by itself from here on.
  await session.run('cluster set', ['moves-max', '0']);
  await session.run('partition list', ['--watch'], { interruptWhen: () => true });
  await session.run('partition verify', ['1']);
  await session.run('partition transfer-leader', ['1']);

  const partitions = jsonLines<{ id: number; replicas: { node_id: number }[] }>(await session.run('partition list'));
  const holders = partitions.find(({ id }) => id === 2)!.replicas.map((replica) => replica.node_id);
  const free = [1, 2, 3].find((id) => !holders.includes(id));
  await session.run('partition move', ['2', '--from', `${holders[0]}`, '--to', `${free}`]);
  await session.run('cluster drain', [`${holders[0]}`]);
}

async function useTokens(session: Session, directory: string): Promise<void> {
  const file = path.join(directory, 'tokens.yaml');
  const rights = ['--grant', 'read:web-*', '--cluster', 'read', '--expires', '1d'];
  const created = await session.run('token create', ['--name', 'reader', ...rights, '--add-to', file]);
  await session.run('token list', [file]);
  await session.run('token check', [file], {
    env: { LOGBOOM_TOKEN: (JSON.parse(created) as { token: string }).token },
  });
}

async function useLocalCluster(session: Session, directory: string): Promise<void> {
  const place = ['--data-dir', path.join(directory, 'local')];
  const small = ['--partitions', '1', '--wal-segment-bytes', '32MiB', '--disk-low-water-mark-bytes', '0'];
  let acting: Promise<unknown> | undefined;
  const act = async (output: string): Promise<void> => {
    await session.run('cluster local list', place);
    await session.run('cluster local stop', ['n1', ...place]);
    // Whether the event of a stop still has a pid is a matter of timing. That of a crash never has one.
    process.kill(Number(/"name":"n2".*?"pid":(\d+)/.exec(output)![1]), 'SIGKILL');
  };
  await session.run('cluster local', ['--port', `${await freePorts(29)}`, ...place, ...small], {
    interruptWhen: async (output) => {
      if (!output.includes('"ready"')) return false;
      // Interrupted after a failure too, so that no node is left behind.
      return (acting ??= act(output)).then(
        () => /"event":"node".*"name":"n2".*"pid":null/.test(output),
        () => true,
      );
    },
  });
  await acting;
}

async function httpFacts({ port }: ServerHost): Promise<string[]> {
  const get = (route: string): Promise<Response> => fetch(`http://127.0.0.1:${port + 1}${route}`);
  const facts: string[] = [];
  for (const route of ['/healthz', '/readyz', '/metrics']) {
    await expect.poll(async () => (await get(route)).status).toBe(200);
    const response = await get(route);
    const type = response.headers.get('content-type');
    facts.push(`http GET ${route}: ${type}`);
    if (type === 'application/json') facts.push(...jsonFacts(`http GET ${route} `, await response.json()));
    else facts.push(...labelFacts(await response.text()));
  }
  // The texts in these lists come and go.
  return facts.filter((fact) => !fact.includes('[]'));
}
