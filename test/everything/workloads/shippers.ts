/**
 * Senders of Elasticsearch bulk, HEC and Fluent Forward, whose lines pass ingest rules. The ledgers are told only what the rules
 * should leave. So a line that escapes a mask counts as changed, and one that escapes a drop or a route as never sent.
 */
import { readFileSync } from 'node:fs';
import { addAbortSignal } from 'node:stream';
import { connect } from 'node:tls';
import { filesWith } from '../../integration/erasure/traces.js';
import { until } from '../../integration/support/placement.js';
import { ndjson, pack } from '../../services/protocols/shippers/support.js';
import { AuditedTopic } from '../audited-topic.js';
import type { Run, Workload } from '../run.js';
import { deadlineMs, nodeIds, shippedTopic, type Site } from '../site.js';

interface Document {
  readonly message: string;
  readonly kind: string;
  readonly pin: string;
}

/** Resolves when the node has acknowledged all of the documents. */
type Send = (site: Site, node: number, documents: readonly Document[]) => Promise<void>;

const secret = 'open-sesame-of-the-till';
const mask = '[pin]';
const routedTopic = 'payments';
const kinds = ['visit', 'probe', 'payment'];
const linesPerRequest = 6;

const keyOf = (line: string): string => line.split(' ', 1).join();

/** Each edition differs in a pattern that matches nothing, so that the nodes must replace their rules under load. */
const rulesOf = (edition: number): object => ({
  name: 'till',
  topics: [shippedTopic],
  drop: [{ where: { kind: 'probe' } }, `edition ${edition}`],
  mask: [{ pattern: 'pin=(?<value>\\S+)', with: mask }],
  route: [{ where: { kind: 'payment' }, to: routedTopic }],
});

const senders: Readonly<Record<string, Send>> = {
  async bulk(site, node, documents) {
    const body = ndjson(...documents.flatMap((each) => [{ create: { _index: `${shippedTopic}-2026.01.31` } }, each]));
    const answer = await site.http(node, 'elasticsearch/_bulk', site.as('sender').token, body);
    if ((JSON.parse(answer) as { errors: boolean }).errors) throw new Error(answer);
  },
  async HEC(site, node, documents) {
    const body = ndjson(
      ...documents.map(({ message, ...fields }) => ({ index: shippedTopic, event: message, fields })),
    );
    await site.http(node, 'services/collector/event', site.as('sender').token, body);
  },
  async Forward(site, node, documents) {
    const chunk = keyOf(documents[0]!.message);
    const socket = connect({ host: '127.0.0.1', port: site.fluentPortOf(node), ca: readFileSync(site.caFile) });
    socket.write(pack(['till', documents.map((each) => [Math.floor(Date.now() / 1000), each]), { chunk }]));
    let answer = Buffer.alloc(0);
    for await (const bytes of addAbortSignal(AbortSignal.timeout(deadlineMs), socket)) {
      answer = Buffer.concat([answer, bytes as Buffer]);
      if (answer.includes(chunk)) return;
    }
    throw Object.assign(new Error('the connection has ended without an acknowledgement'), { code: 'ECONNRESET' });
  },
};

export async function shippers(run: Run, site: Site): Promise<Workload & { readonly topics: AuditedTopic[] }> {
  const create = (name: string): Promise<AuditedTopic> =>
    AuditedTopic.create(run, site, {
      name,
      shards: 1,
      delivery: 'at least once',
      retentionMs: run.plan.retentionMs,
      keyOf: ({ text, attributes }) => {
        const pin = attributes.find(({ key }) => key === 'pin')?.value;
        if (pin !== mask) run.found(`${name}: an attribute is not masked`, `${keyOf(text)} has ${pin}`);
        return keyOf(text);
      },
    });
  const [shipped, routed] = [await create(shippedTopic), await create(routedTopic)];
  const ledgers = new Map([
    ['visit', shipped.ledger],
    ['payment', routed.ledger],
  ]);
  let edition = 0;
  const apply = async (): Promise<boolean> =>
    (await site.owner.ingestRules.apply([rulesOf(edition++)])).pendingNodes.length === 0;
  await until('all nodes have the ingest rules', async () => (await apply()) || undefined);

  const ship = async ([protocol, send]: [string, Send]): Promise<void> => {
    const random = run.random();
    const name = `lines by ${protocol}`;
    for (let number = 0; await run.rest(random.below(2000));) {
      const documents = Array.from({ length: linesPerRequest }, () => ({
        message: `${protocol}-${number++} pin=${secret} receipt=${random.bytes(12).toString('hex')}`,
        kind: random.pick(kinds),
        pin: secret,
      }));
      for (const { kind, message } of documents) ledgers.get(kind)?.sent(keyOf(message), message.replace(secret, mask));
      // A sender that stays with its node is the first to reach it after a kill, when it may lack the rules.
      const node = random.pick(nodeIds);
      const staysUntilMs = Date.now() + run.plan.killEveryMs;
      await run.persist(name, () => send(site, Date.now() < staysUntilMs ? node : random.pick(nodeIds), documents));
      for (const { kind, message } of documents) ledgers.get(kind)?.acknowledged(keyOf(message));
      run.count(name, documents.length);
      run.count('lines to drop', documents.filter(({ kind }) => !ledgers.has(kind)).length);
    }
    run.requireLately(name);
  };

  return {
    name: 'shippers',
    topics: [shipped, routed],
    async work() {
      const editing = run.repeat('editions of ingest rules', 10_000, () => apply().then(() => true));
      await Promise.all([editing, ...Object.entries(senders).map(ship)]);
    },
    async check() {
      const { cluster, repositoryDirectory } = site;
      await cluster.killAll();
      const files = await filesWith(secret, [repositoryDirectory, ...cluster.hosts.map((host) => host.dataDirectory)]);
      for (const file of files) run.found('a file has masked text', file);
      return `${files.length} files have the masked text`;
    },
  };
}
