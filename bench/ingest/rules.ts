/** The CPU that ten ingest rules add to a node which takes JSON Lines. */
import { prepareCorpus, withCorpus } from '../corpus/flags.js';
import { ingestUrlOf } from '../driver/systems.js';
import {
  benchCommand,
  positiveArgument,
  profileOption,
  profilingFlags,
  repeatable,
  type CommonFlags,
} from '../support/flags.js';
import { startNode, topic } from '../support/nodes.js';
import { watchCpu } from '../support/proc.js';
import { scratchDirectory } from '../support/scratch.js';
import { loadOf, send } from './requests.js';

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

const command = withCorpus(benchCommand('ingest-rules'), 200)
  .addOption(repeatable('--case <name>', 'the rules', Object.keys(cases)))
  .option('--request-bytes <n>', 'the text in one request', positiveArgument, 1_000_000)
  .addOption(profileOption);
const flags = command.parse().opts<CommonFlags & { case: string[]; requestBytes: number }>();
const load = loadOf('json-lines', prepareCorpus(command), undefined, flags.requestBytes);

async function measure(rules?: object): Promise<{ seconds: number; matches: string }> {
  const node = await startNode(scratchDirectory(flags.directory), { nodeFlags: rules ? profilingFlags(flags) : [] });
  try {
    if (rules) await node.client.ingestRules.apply([{ name: 'bench', topics: topic, ...rules }]);
    const cpuSince = watchCpu(node.pid);
    await send(load, [ingestUrlOf(node, 'json-lines')]);
    await node.untilIndexed();
    const { seconds } = cpuSince();
    const metrics = await node.metrics();
    if (metrics.sum('logboom_append_records_total') !== load.lines) console.log('not every line was stored once');
    const counts = [...metrics.text.matchAll(/^logboom_ingest_rule_records_total.*rule="(.*?)".* (\d+)$/gm)];
    const shares = counts.map(([, rule, count]) => `${rule} ${((100 * Number(count)) / load.lines).toFixed(1)} %`);
    return { seconds, matches: shares.sort().join(', ') || 'none' };
  } finally {
    await node.discard();
  }
}

const plain = await measure();
console.log(`no rules      ${plain.seconds.toFixed(2)} s of CPU for ${load.lines} lines`);
for (const name of flags.case) {
  const { seconds, matches } = await measure(cases[name]);
  console.log(`${name.padEnd(13)} ${(seconds / plain.seconds).toFixed(2)} times that; lines matched: ${matches}`);
}
