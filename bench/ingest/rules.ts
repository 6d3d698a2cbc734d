/** The CPU that ten ingest rules add to a node which takes JSON Lines. */
import { tmpdir } from 'node:os';
import { parseArgs } from 'node:util';
import { LogboomClient } from '../../src/client/index.js';
import { megabytesOption, prepareCorpus } from '../corpus/corpus.js';
import { startNodeProcess } from '../support/node-process.js';
import { watchCpu } from '../support/proc.js';
import { loadOf, send } from './requests.js';
import { apiPortOf, awaitIndex, logboomUrl, topic } from './servers.js';

const card = String.raw`\b\d{4}([ -]?\d{4}){3}\b`;
const email = String.raw`[\w.+-]+@[\w-]+\.[\w.]+`;

/** The drops and the route are meant to match nothing, because a dropped record would save the node work. */
const usual = {
  drop: ['GET /readyz', 'ELB-HealthChecker/', { where: { level: 'trace' } }],
  mask: [
    String.raw`(?i)(password|secret|api_?key)="?(?<value>[^\s"&]+)`,
    String.raw`(?i)bearer (?<value>[\w.~+/-]+)`,
    String.raw`\bAKIA[0-9A-Z]{16}\b`,
    String.raw`eyJ[\w-]+\.[\w-]+\.[\w-]+`,
    card,
    email,
  ],
  route: { where: { app: 'payments' }, to: 'payments' },
};

const cases: Readonly<Record<string, object>> = {
  usual,
  'no-literals': {
    mask: [
      card,
      String.raw`\b\d{3}[ -]\d{2}[ -]\d{4}\b`,
      String.raw`\b[A-Z]{2}\d{2}[A-Z\d]{11,30}\b`,
      String.raw`\b[\da-f]{40}\b`,
      String.raw`\b[\da-f]{64}\b`,
      String.raw`\b\d{3}[ .-]\d{3}[ .-]\d{4}\b`,
      String.raw`\b[A-Z]{2}\d{6}[A-D]\b`,
      String.raw`\b([\da-f]{2}[:-]){5}[\da-f]{2}\b`,
      String.raw`\b[A-Z]{5}\d{4}[A-Z]\b`,
      String.raw`\b[A-Z]\d{8}\b`,
    ],
  },
  'all-routed': { ...usual, route: { to: 'level-{level}' } },
  'many-matches': { ...usual, mask: [...usual.mask.slice(0, -1), String.raw`\b\d{1,3}(\.\d{1,3}){3}\b`] },
};

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    megabytes: { ...megabytesOption, default: '200' },
    case: { type: 'string', multiple: true, default: Object.keys(cases) },
    'request-bytes': { type: 'string', default: '1000000' },
    profile: { type: 'string' },
  },
});
if (!values.case.every((name) => name in cases)) throw new Error(`--case is one of ${Object.keys(cases).join(', ')}`);
const corpus = prepareCorpus(positionals[0], { ...values, directory: tmpdir() });
const load = loadOf('json-lines', corpus, undefined, Number(values['request-bytes']));

async function measure(rules?: object): Promise<{ seconds: number; matches: string }> {
  const nodeFlags = values.profile && rules ? ['--cpu-prof', `--cpu-prof-dir=${values.profile}`] : [];
  const node = await startNodeProcess({ parentDirectory: tmpdir(), nodeFlags });
  const client = new LogboomClient({ address: node.address });
  try {
    if (rules) await client.ingestRules.apply([{ name: 'bench', topics: topic, ...rules }]);
    const cpuSince = watchCpu(node.pid);
    await send(load, [logboomUrl(apiPortOf(node), 'json-lines')]);
    await awaitIndex(node);
    const { seconds } = cpuSince();
    const metrics = await node.metrics();
    if (!metrics.includes(`\nlogboom_append_records_total ${load.lines}\n`))
      console.log('not every line was stored once');
    const counts = [...metrics.matchAll(/^logboom_ingest_rule_records_total.*rule="(.*?)".* (\d+)$/gm)];
    const shares = counts.map(([, rule, count]) => `${rule} ${((100 * Number(count)) / load.lines).toFixed(1)} %`);
    return { seconds, matches: shares.sort().join(', ') || 'none' };
  } finally {
    await client.close();
    await node.stop();
  }
}

const plain = await measure();
console.log(`no rules      ${plain.seconds.toFixed(2)} s of CPU for ${load.lines} lines`);
for (const name of values.case) {
  const { seconds, matches } = await measure(cases[name]);
  console.log(`${name.padEnd(13)} ${(seconds / plain.seconds).toFixed(2)} times that; lines matched: ${matches}`);
}
