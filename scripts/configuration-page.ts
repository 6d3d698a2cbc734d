// Generates docs/reference/configuration.md from the table of a node's settings.
import picomatch from 'picomatch';
import { settingEntries, type SettingEntry } from '../src/server/config/settings.js';

/** The page begins with these, in this order. */
const mainKeys = [
  'nodeId',
  'zone',
  'dataDir',
  'host',
  'port',
  'advertisedAddresses',
  'partitions',
  'memoryBytes',
  'cluster.nodes',
  'cluster.join',
  'snapshots.repository',
  'newTopics.retentionAgeMs',
  'retention.diskPercent',
  'retention.diskMinAgeMs',
  'newTopics.right',
  'api.enabled',
  'security.tokensFile',
  'security.allowInsecureListen',
  'tls.certificateFile',
  'tls.keyFile',
  'tls.nodeCaFile',
  'cluster.linkCertificateFile',
  'cluster.linkKeyFile',
  'cluster.linkCaFile',
];

/** These turn a feature on, or describe the installation. Any other setting is marked as tuning. */
const isSetup = picomatch([
  '{nodeName,httpHost,httpPort}',
  'cluster.{autoJoin,link*,replicationFactor}',
  '{tls,oidc,otlp,elasticsearch,hec,lumberjack,fluent,newTopics}.*',
  '{api,kafka,postgres,syslog}.{enabled,host,port}',
  '{api.allowedHosts,api.traceUrl,kafka.advertisedAddress,kafka.compressFetches,security.auditReads,export.allowedLocations}',
  'syslog.{tls,udp,timeZone}',
  'alerts.{receivers,*Url,*Urls,*Headers,*Labels}',
  'log.{level,format,file}',
  '*.{topic,*File}',
]);

const introduction = `# Configuration

<!-- Made by scripts/generate-docs.ts from src/server/config/settings.ts; do not edit. -->

Most installations need only the main settings, and [\`logboom cluster setup\`](../operate/production.md) writes a configuration for you.
The [other ports](../operate/operations.md#ports) follow from \`port\`: by default, a peer address has port 7402, and the HTTP API 7403.
`;

const sources = `## Giving a setting

Every setting can come from four places. A flag wins over an environment variable, a variable over the configuration
file, the file over the default:

\`\`\`sh
logboom server --config logboom.yaml --wal-segment-bytes 128MiB   # flag
LOGBOOM_WAL_SEGMENT_BYTES=128MiB logboom server                   # variable
\`\`\`

\`\`\`yaml
# logboom.yaml (JSON works as well)
port: 7400
dataDir: /var/lib/logboom
wal:
  segmentBytes: 128MiB
\`\`\`

[Values](values.md) says how sizes, durations, booleans and paths are written. Unknown settings, flags and
\`LOGBOOM_\` variables are refused by name, and so are settings that contradict each other. The variables that Kubernetes
adds for a Service named \`logboom\` or \`logboom-*\`, such as \`LOGBOOM_PORT=tcp://...\`, are ignored.

Two switches are only variables, because client commands read them too: [\`LOGBOOM_USE_PROXY\`](../operate/proxy.md) and [\`LOGBOOM_RUNTIME_TUNING\`](../internals/workarounds.md#turning-the-tuning-off).
`;

function row({ key, flag, shortFlag, variable, setting }: SettingEntry): string {
  const names = [flag, shortFlag ?? [], variable].flat().map((name) => `\`${name}\``);
  const cells = [`\`${key}\``, setting.form, setting.defaultText, setting.description, names.join(' ')];
  return `| ${cells.map((cell) => cell.replaceAll('|', '\\|')).join(' | ')} |`;
}

const others = `## Optional features and tuning

In each section, the settings that set a feature up come first. The rest are marked as **tuning**: keep their defaults, unless
an error, a page of this manual or a measurement tells you to change one.
`;

function table(title: string, entries: readonly SettingEntry[]): string {
  if (entries.length === 0) return '';
  const head = [`| ${title} | form | default | meaning | flag and variable |`, '| --- | --- | --- | --- | --- |'];
  return [...head, ...entries.map(row)].join('\n');
}

const sectionOf = ({ key }: SettingEntry): string => (key.includes('.') ? key.slice(0, key.indexOf('.')) : 'Node');

function section(name: string): string[] {
  const entries = settingEntries.filter((entry) => sectionOf(entry) === name);
  const main = entries.filter(({ key }) => mainKeys.includes(key)).map(({ key }) => `\`${key}\``);
  const rest = entries.filter(({ key }) => !mainKeys.includes(key));
  const setup = rest.filter(({ key }) => isSetup(key));
  const tuning = rest.filter(({ key }) => !isSetup(key));
  const pointer = main.length > 0 ? `The [main settings](#main-settings) have ${main.join(', ')}.` : '';
  return [`### ${name}`, pointer, table('setting', setup), table('tuning', tuning)];
}

function entryOf(key: string): SettingEntry {
  const entry = settingEntries.find((each) => each.key === key);
  if (entry === undefined) throw new Error(`The list of main settings has ${key}, which is no setting.`);
  return entry;
}

/** Returns the whole page, not yet formatted. */
export function configurationPage(): string {
  const main = table('setting', mainKeys.map(entryOf));
  const sections = [...new Set(settingEntries.map(sectionOf))].flatMap(section);
  return [introduction, '## Main settings', main, sources, others, ...sections].join('\n\n');
}
