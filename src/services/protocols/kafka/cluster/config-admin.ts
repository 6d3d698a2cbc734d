/** Serves DescribeConfigs, AlterConfigs and IncrementalAlterConfigs. */
import { isLogboomError } from '../../../../lib/base/errors.js';
import { shortensRetention } from '../../../../lib/base/topic-settings.js';
import { ErrorCode, KafkaRefusal } from '../wire/error-codes.js';
import { handler, type Handler, type KafkaCall } from '../wire/handler.js';
import { allSettingsOf, warnOfSurprises, type KafkaConfigChange } from './config-changes.js';
import { alterConfigs, describeConfigs, incrementalAlterConfigs } from './messages.js';
import { incrementalSettingsOf } from './mirror-sync.js';
import { brokerConfigsOf, configsOf } from './topic-configs.js';
import { eachTopic, findTopic, requireAdmin, topicErrorOf, type KafkaClusterParts } from './topics.js';
import type { RequestContext } from '../../../../server/api/for-protocols.js';
import type { ConfigEntry } from './topic-configs.js';

const resourceTypes = { topic: 2, broker: 4 };

interface Resource {
  readonly resourceType: number;
  readonly resourceName: string;
}

interface Alteration {
  readonly resources: readonly (Resource & { readonly configs: readonly KafkaConfigChange[] })[];
  readonly validateOnly: boolean;
}

export function configHandlers(parts: KafkaClusterParts): Handler[] {
  return [
    handler(describeConfigs, async ({ resources, includeSynonyms }, call) => ({
      results: await eachResource(parts, resources, call, async (resource) => {
        const keys = resource.configurationKeys ?? [];
        const all = await describe(parts, resource, call.context);
        const configs = all.filter(({ name }) => keys.length === 0 || keys.includes(name));
        return { configs: includeSynonyms ? configs.map(withSynonym) : configs };
      }),
    })),
    handler(alterConfigs, (request, call) => alter(parts, request, call, allSettingsOf)),
    handler(incrementalAlterConfigs, (request, call) => alter(parts, request, call, incrementalSettingsOf)),
  ];
}

function eachResource<Each extends Resource>(
  parts: KafkaClusterParts,
  resources: readonly Each[],
  call: KafkaCall,
  serve: (resource: Each) => Promise<object>,
): Promise<Resource[]> {
  return eachTopic(resources, keyOf, call, async (resource) => {
    const { resourceType, resourceName } = resource;
    return {
      resourceType,
      resourceName,
      ...(await serve(resource).catch((error: unknown) => topicErrorOf(parts, error))),
    };
  });
}

const keyOf = ({ resourceType, resourceName }: Resource): string => `${resourceType} ${resourceName}`;

/** A config's synonyms are the places where it is set, and there is only one. */
function withSynonym(config: ConfigEntry): object {
  return { ...config, synonyms: [{ name: config.name, value: config.value, source: config.configSource }] };
}

async function describe(
  parts: KafkaClusterParts,
  { resourceType, resourceName }: Resource,
  context: RequestContext,
): Promise<ConfigEntry[]> {
  // In Kafka, the empty broker name stands for the configs that were set at run time for all brokers. There are none
  // here.
  if (resourceType === resourceTypes.broker) return resourceName === '' ? [] : brokerConfigsOf(parts.configuration);
  if (resourceType !== resourceTypes.topic) {
    throw new KafkaRefusal(ErrorCode.invalidRequest, 'only topics and brokers have configs');
  }
  const { config } = await findTopic(parts, resourceName, context);
  return configsOf(
    parts.cluster.settings.agreed,
    resourceName,
    parts.cluster.placementOf(resourceName).replicas.length,
    config,
  );
}

async function alter(
  parts: KafkaClusterParts,
  { resources, validateOnly }: Alteration,
  call: KafkaCall,
  changeOf: typeof incrementalSettingsOf,
): Promise<{ responses: Resource[] }> {
  // A sync may apply the default retention, which no single node may shorten.
  await parts.cluster.settings.compare();
  const counts = new Map<string, number>();
  for (const key of resources.map(keyOf)) counts.set(key, (counts.get(key) ?? 0) + 1);
  const responses = await eachResource(parts, resources, call, async (resource) => {
    const { resourceType, resourceName: name, configs } = resource;
    if (resourceType !== resourceTypes.topic) {
      throw new KafkaRefusal(
        ErrorCode.invalidRequest,
        "only a topic's configs can be changed; a node reads its settings when it starts",
      );
    }
    requireAdmin(parts, 'UpdateTopic', name, call.context);
    if (counts.get(keyOf(resource)) !== 1)
      throw new KafkaRefusal(ErrorCode.invalidRequest, 'name each topic only once');
    // A round is repeated only because another client's change has succeeded.
    for (;;) {
      const { config } = await findTopic(parts, name, call.context);
      const change = changeOf(parts, configs, config ?? {}, name);
      if (validateOnly && config?.protected && shortensRetention(config, change))
        throw new KafkaRefusal(ErrorCode.policyViolation, `topic ${name} is protected against a shorter retention`);
      if (validateOnly) return {};
      const expectedKafkaConfigs = config?.kafkaConfigs ?? '';
      try {
        await parts.api.call('UpdateTopic', { name, ...change, expectedKafkaConfigs }, call.context);
        warnOfSurprises(parts, name, { configs, present: config ?? {}, change });
        return {};
      } catch (error) {
        if (!isLogboomError(error, 'METADATA_VERSION_MISMATCH')) throw error;
      }
    }
  });
  return { responses };
}
