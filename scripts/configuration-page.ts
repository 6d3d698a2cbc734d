// Generates docs/reference/configuration.md from the table of a node's settings.
import { settingEntries } from '../src/server/config/setting-entries.js';
import type { SettingEntry } from '../src/server/config/setting-entries.js';

const introduction = `# Configuration

<!-- Made by scripts/generate-docs.ts from src/server/config/settings.ts; do not edit. -->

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
`;

function row({ key, flag, shortFlag, variable, setting }: SettingEntry): string {
  const names = [flag, shortFlag ?? [], variable].flat().map((name) => `\`${name}\``);
  const cells = [`\`${key}\``, setting.form, setting.defaultText, setting.description, names.join(' ')];
  return `| ${cells.map((cell) => cell.replaceAll('|', '\\|')).join(' | ')} |`;
}

/** Returns the whole page, ending with a line feed. */
export function configurationPage(): string {
  const sections = new Map<string, SettingEntry[]>();
  for (const entry of settingEntries) {
    const section = entry.key.includes('.') ? entry.key.slice(0, entry.key.indexOf('.')) : '';
    sections.set(section, [...(sections.get(section) ?? []), entry]);
  }
  const tables = [...sections].map(([section, entries]) =>
    [
      section === '' ? '## Node' : `## ${section}`,
      '',
      '| setting | form | default | meaning | flag and variable |',
      '| --- | --- | --- | --- | --- |',
      ...entries.map(row),
    ].join('\n'),
  );
  return `${introduction}\n${tables.join('\n\n')}\n`;
}
