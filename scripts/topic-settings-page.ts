// Generates docs/reference/topic-settings.md from the table of a topic's settings.
import { firstFeatureLevel } from '../src/lib/base/feature-level.js';
import { protoFieldOf, publicSettingNames, streamSettingNames, topicSettings } from '../src/lib/base/topic-settings.js';
import type { TopicSettingName } from '../src/lib/base/topic-settings.js';

const code = (text: string | undefined): string => (text === undefined ? '' : `\`${text}\``);

function table(heads: readonly string[], cellsOf: (name: TopicSettingName) => readonly string[]): string {
  const rows = [heads, heads.map(() => '---'), ...publicSettingNames.map(cellsOf)];
  return rows.map((cells) => `| ${cells.join(' | ')} |`).join('\n');
}

export function topicSettingsPage(): string {
  const meanings = table(['setting', 'kind', 'feature level', 'meaning'], (name) => {
    const { kind, feature, description } = topicSettings[name];
    return [code(name), kind, String(feature?.level ?? firstFeatureLevel), description];
  });
  const names = table(['client', '`logboom topic`', 'gRPC and HTTP', 'Kafka', 'LogPipeline'], (name) => {
    const { flag, kafkaConfig, operatorKey } = topicSettings[name];
    return [name, flag, protoFieldOf(name), kafkaConfig, operatorKey && `retention.${operatorKey}`].map(code);
  });
  return `# Topic settings

<!-- Made by scripts/generate-docs.ts from src/lib/base/topic-settings.ts; do not edit. -->

Give these settings when you create or update a [topic](../overview/topics.md). An update changes only the settings that it names.
[\`newTopics.*\`](configuration.md#newtopics) has the server's defaults for new topics.

${meanings}

In the client, gRPC and HTTP, a duration is in milliseconds, a size in bytes and a rate in bytes per second; 0, \`false\` or an empty text
removes a setting. The command line takes [units](values.md). A cluster below a setting's
[feature level](../operate/upgrade.md#feature-levels) refuses to set it.

## Names in each interface

${names}

An empty cell means that [Kafka's tools](../send/kafka.md) or a [LogPipeline](../operate/kubernetes-pipelines.md) cannot change the setting.
\`client.streams\` and \`logboom stream\` take only these: ${streamSettingNames.map(code).join(', ')}.
`;
}
