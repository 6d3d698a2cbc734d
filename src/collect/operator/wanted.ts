/**
 * Derives the desired state in Logboom from a LogPipeline. Namespaces are kept apart here: every name and the selector
 * are made from the resource's namespace, which has no dot, underscore or wildcard, and only the fields named here are
 * passed on.
 */
import { createHash } from 'node:crypto';
import { mapSettings, topicSettingNames, topicSettings } from '../../lib/base/topic-settings.js';
import type { TopicSettings, TopicSettingsWith } from '../../lib/base/topic-settings.js';
import type { PipelineDefinition, PipelineInfo } from '../../client/index.js';
import { ConfigField } from '../../server/pipelines/field.js';
import { resourceKeyOf, specBytesMax, type Resource } from './resources.js';

type SpecSettingName = TopicSettingsWith<{ operatorKey: string }>;

/** The settings of a topic that `spec.retention` can give. */
export const specSettingNames = topicSettingNames.filter(
  (name): name is SpecSettingName => topicSettings[name].operatorKey !== undefined,
);

/** An undefined field leaves the topic's value unchanged. */
export interface TopicSpec extends TopicSettings<SpecSettingName> {
  readonly shards?: number | undefined;
}

const readerOfKind = {
  duration: (field: ConfigField): number => field.durationMs(0, Number.MAX_SAFE_INTEGER),
  size: (field: ConfigField): number => field.bytes(0, Number.MAX_SAFE_INTEGER),
};

export interface DesiredState {
  readonly topic: string;
  readonly settings: TopicSpec;
  readonly consumerGroup?: string | undefined;
  readonly definition: PipelineDefinition;
}

export const topicPrefix = 'k8s.';
/** A label of the records, `NAMESPACE/NAME`. It also marks the pipelines that the operator may delete. */
const ownerLabel = 'log_pipeline';
const reservedLabels = [ownerLabel, 'host', 'namespace', 'pod', 'image'];
const shardsMax = 16;
const pipelineNameLengthMax = 100;
/** The limit leaves space in a pipeline's name for the part that distinguishes resources. */
export const groupLengthMax = 63;

const onlyContainers = 'a LogPipeline collects only the containers of its namespace';
const ownNamespace = { namespaces: onlyContainers };
const specKeys = [
  'topic',
  'shards',
  'retention',
  'consumerGroup',
  'containers',
  'labels',
  'multiline',
  'parser',
  'time',
  'drop',
  'mask',
] as const;

/** Full names are shorter than truncated ones, so no resource can be named to collide with another's pipeline. */
export function pipelineName(group: string, key: string): string {
  const name = `${group}.${key.replace('/', '_')}`;
  if (name.length < pipelineNameLengthMax) return name;
  const digest = createHash('sha256').update(name).digest('hex').slice(0, 24);
  return `${name.slice(0, pipelineNameLengthMax - digest.length - 1)}-${digest}`;
}

/** A container belongs to the first pipeline by name that selects it, and `_` comes after the `.` of all resources. */
export function restPipeline(group: string, topic: string): DesiredState {
  return { topic, settings: {}, definition: { name: restName(group), groups: [group], topic, containers: 'all' } };
}

const restName = (group: string): string => `${group}_rest`;

/** Returns whether the operator of this group created the pipeline. A renamed copy belongs to the user who made it. */
export function isOperatorPipeline(group: string, { name, definition }: PipelineInfo): boolean {
  const key = (definition?.['labels'] as Readonly<Record<string, unknown>> | null | undefined)?.[ownerLabel];
  return name === restName(group) || (typeof key === 'string' && name === pipelineName(group, key));
}

/** The server checks selectors, paths and parsing, when the pipeline is applied. @throws FieldError */
export function desiredStateOf(resource: Resource, group: string): DesiredState {
  const { namespace, name } = resource.metadata;
  const root = new ConfigField(resource.spec, ['spec']);
  if (resource.spec === null) root.refuse(`has more than ${specBytesMax} bytes as JSON; split it`);
  const spec = root.fields(specKeys, {
    files: onlyContainers,
    journald: onlyContainers,
    syslog: onlyContainers,
    lumberjack: onlyContainers,
  });
  const inNamespace = (field: ConfigField): string => {
    if (!/^[a-z0-9_][a-z0-9._-]{0,149}$/.test(field.text()))
      field.refuseValue('is not a name: use up to 150 of a-z, 0-9 and . _ -, with a letter, a digit or _ first');
    return `${topicPrefix}${namespace}.${field.text()}`;
  };
  const topic = inNamespace(spec.topic ?? new ConfigField(name, ['metadata', 'name']));
  const retention = spec.retention?.fields(specSettingNames.map((setting) => topicSettings[setting].operatorKey));
  const { include, exclude, ...files } =
    spec.containers?.fields(['include', 'exclude', 'paths', 'excludePaths', 'encoding']) ?? {};
  const selector = (field: ConfigField | undefined): object =>
    valuesOf(field?.fields(['labels', 'names', 'env'], ownNamespace) ?? {});
  const labels = Object.fromEntries(spec.labels?.entries() ?? []);
  for (const key of reservedLabels) labels[key]?.refuse('is set for you; choose another name');
  return {
    topic,
    settings: {
      shards: spec.shards?.count(1, shardsMax),
      ...mapSettings(specSettingNames, (setting) => {
        const { kind, operatorKey } = topicSettings[setting];
        const field = retention?.[operatorKey];
        return field && readerOfKind[kind](field);
      }),
    },
    consumerGroup: spec.consumerGroup && inNamespace(spec.consumerGroup),
    definition: {
      name: pipelineName(group, resourceKeyOf(resource)),
      groups: [group],
      topic,
      containers: {
        include: { ...selector(include), namespaces: [namespace] },
        ...(exclude && { exclude: selector(exclude) }),
        ...valuesOf(files),
      },
      labels: { ...valuesOf(labels), [ownerLabel]: resourceKeyOf(resource) },
      ...valuesOf({
        multiline: spec.multiline,
        parser: spec.parser,
        time: spec.time,
        drop: spec.drop,
        mask: spec.mask,
      }),
    },
  };
}

function valuesOf(fields: Readonly<Record<string, ConfigField | undefined>>): object {
  return Object.fromEntries(Object.entries(fields).flatMap(([key, field]) => (field ? [[key, field.value]] : [])));
}
