/** The agent's settings have no schema to read, so a dry run is given an example of each. It refuses what it does not know. */
import { writeFileSync } from 'node:fs';
import path from 'node:path';
import { temporaryDirectory } from '../../integration/support/temporary-directory.js';
import type { Build } from '../support/build.js';

type Examples = Readonly<Record<string, readonly unknown[]>>;

const settings: Examples = {
  address: ['127.0.0.1:7400,127.0.0.1:7410', ['127.0.0.1:7400']],
  tokenFile: ['token'],
  allowPlaintextToken: [true],
  tls: [true, false, { caFile: 'ca.pem', serverName: 'logs' }, { certFile: 'own.pem', keyFile: 'own.key' }],
  stateDir: ['state'],
  name: ['web-1'],
  group: ['web'],
  metrics: ['127.0.0.1:0'],
  labels: [{ env: 'prod' }],
  allowedPaths: ['logs', ['logs/*.log', 'container:stdout', 'container:/var/log', 'container:*', 'listen:127.0.0.1:*']],
  limits: [{ openFiles: 8 }, { cpu: '25%' }, { cpu: 0.25 }, { bandwidth: '10MB/s' }],
  containers: [
    { dockerSocket: 'docker.sock', hostRoot: 'host' },
    { podLogDirectory: 'pods', nodeName: 'node-1' },
    { apiServer: 'https://127.0.0.1:6443', tokenFile: 'token', caFile: 'ca.pem' },
  ],
  listeners: [
    { certificateFile: 'own.pem', keyFile: 'own.key', clientCaFile: 'ca.pem' },
    { allowInsecure: true, messageBytes: '64KiB', queueBytes: '1MiB' },
  ],
  log: [
    ...['debug', 'info', 'warn', 'error', 'warning', 'err', 'trace'].map((level) => ({ level })),
    ...['text', 'json'].map((format) => ({ format })),
    { file: 'agent.log', fileBytes: '10MiB', fileAgeMs: '1d', totalBytes: '1GiB' },
    { topic: true },
  ],
};

const selector = { env: { TIER: 'web' }, labels: { app: 'shop-*' }, namespaces: ['shop'], names: ['nginx'] };

const sources: Examples = {
  files: [
    '*.log',
    ['a.log', 'b.log'],
    { paths: '*.log', exclude: 'debug-*', encoding: 'gbk' },
    ...['beginning', 'end'].map((start) => ({ paths: '*.log', start })),
  ],
  containers: [
    'all',
    { include: selector },
    { exclude: selector },
    { paths: '/var/log/*.log', excludePaths: 'debug-*', encoding: 'utf-16le' },
  ],
  journald: [
    'all',
    { directory: 'journal', units: ['shop', 'worker@*'], matches: '_TRANSPORT=stdout' },
    ...['emerg', 'alert', 'crit', 'err', 'warning', 'notice', 'info', 'debug', 3].map((priority) => ({ priority })),
    ...['beginning', 'end'].map((start) => ({ start })),
  ],
  syslog: ['127.0.0.1:0', { listen: '127.0.0.1:0', tls: false, udp: true, timeZone: 'Europe/Berlin' }],
  lumberjack: ['127.0.0.1:0', { listen: '127.0.0.1:0', tls: false }],
};

const processing: Examples = {
  groups: [['web']],
  labels: [{ team: 'shop' }],
  multiline: [
    'java',
    'python',
    'go',
    'java, go',
    ['java', 'go'],
    { preset: 'java' },
    { preset: ['java', 'go'] },
    { start: '^\\d', timeout: '2s' },
  ],
  parser: [
    ...['json', 'logfmt', 'csv', 'nginx', 'apache', 'syslog'],
    { json: { recordsField: 'Records' } },
    { csv: { columns: ['time', 'text'], delimiter: 'tab' } },
    { regex: '(?<level>\\w+) .*' },
    { nginx: '$remote_addr $status' },
    { apache: '%h %>s' },
    { apache: 'common' },
    { module: 'parse.mjs' },
  ],
  time: [
    'at',
    { field: 'at', layout: '%Y-%m-%d %H:%M:%S', zone: '+05:30' },
    'auto',
    ...['auto', 'dmy', 'mdy', 'ymd'].map((mode) => ({ mode, zone: 'Europe/Berlin' })),
  ],
  drop: ['healthz', ['healthz', '^DEBUG']],
  mask: ['password=(?<value>.+)', [{ pattern: '[0-9]{16}', with: '[card]' }]],
};

export async function agentSettingFacts(build: Build): Promise<string[]> {
  const directory = temporaryDirectory();
  const config = path.join(directory, 'agent.json');
  writeFileSync(path.join(directory, 'parse.mjs'), 'export default () => ({});\n');
  // Only this pipeline runs, so no example makes the agent listen or look for containers.
  const running = { name: 'running', topic: 'web', files: 'parse.mjs' };
  const facts: string[] = [];
  const tryEach = async (place: string, examples: Examples, fileWith: (example: object) => object): Promise<void> => {
    for (const [key, values] of Object.entries(examples)) {
      for (const value of values) {
        writeFileSync(config, JSON.stringify(fileWith({ [key]: value })));
        const { code, stderr } = await build.run(['agent', '--dry-run', '--config', config, '--pipeline', 'running']);
        const example = `${place}${key}: ${JSON.stringify(value)}`;
        facts.push(code === 0 ? `agent takes ${example}` : `agent refuses ${example}: ${stderr}`);
      }
    }
  };
  const asPipeline = (fields: object): object => ({ pipelines: [running, { name: 'other', topic: 'web', ...fields }] });
  await tryEach('', settings, (example) => ({ ...example, pipelines: [running] }));
  await tryEach('pipelines[].', sources, asPipeline);
  await tryEach('pipelines[].', processing, (example) => asPipeline({ files: '*.log', parser: 'json', ...example }));
  return facts;
}
