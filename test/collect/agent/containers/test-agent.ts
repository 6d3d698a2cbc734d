/** A collector of containers on a host that is a temporary directory. */
import { realpath } from 'node:fs/promises';
import { onTestFinished, vi } from 'vitest';
import { ContainerCollector } from '../../../../src/collect/agent/containers/container-collector.js';
import type { ContainersPipeline } from '../../../../src/collect/agent/containers/inner-files.js';
import type { ContainerOptions } from '../../../../src/collect/agent/containers/runtimes.js';
import { FileResources } from '../../../../src/collect/agent/files/resources.js';
import { loadProcessor } from '../../../../src/collect/agent/processing/load-processor.js';
import type { Logger } from '../../../../src/lib/base/ports/logger.js';
import type { ContainersSource } from '../../../../src/server/pipelines/pipeline.js';
import { parsePipeline } from '../../../../src/server/pipelines/schema.js';
import { temporaryDirectory } from '../../../support/temporary-directory.js';
import { MemoryRegistry } from '../support/memory-registry.js';
import { MockEngine } from './mock-engine.js';

/** @param containers as in a configuration file */
export async function pipelineTo(
  topic: string,
  containers: unknown = 'all',
  { mayRead = () => true, ...more }: { mayRead?: (what: string) => boolean; multiline?: unknown; mask?: unknown } = {},
): Promise<ContainersPipeline> {
  const pipeline = parsePipeline({ name: topic, topic, containers, ...more });
  return {
    ...pipeline,
    source: pipeline.source as ContainersSource,
    processor: await loadProcessor(pipeline),
    mayRead,
  };
}

export const temporaryHost = async (): Promise<string> => realpath(await temporaryDirectory());

export class TestAgent {
  readonly registry = new MemoryRegistry();
  readonly logged: unknown[] = [];
  collector!: ContainerCollector;
  readonly #options: ContainerOptions;
  readonly #timings;
  #resources: FileResources | undefined;

  constructor(options: ContainerOptions, timings: { listEveryMs?: number; metadataWaitMs?: number } = {}) {
    this.#options = options;
    this.#timings = { listEveryMs: 100, metadataWaitMs: 3_600_000, settleEveryMs: 100, ...timings };
    // Where the tests themselves run in a pod, the agent must not ask that cluster.
    vi.stubEnv('KUBERNETES_SERVICE_HOST', '');
    onTestFinished(() => this.kill());
  }

  async start(...pipelines: ContainersPipeline[]): Promise<ReadonlyMap<string, Error>> {
    const log = (message: string, fields: unknown): void => void this.logged.push([message, fields]);
    const logger: Logger = { debug: log, info: log, warn: log, error: log, child: () => logger };
    this.#resources = new FileResources({ timings: { pollMs: 100, searchMs: 200, debounceMs: 5 } });
    const parts = { registry: this.registry, logger, labels: { host: 'h' } };
    this.collector = new ContainerCollector(parts, this.#options, this.#resources, this.#timings);
    return this.collector.apply(pipelines);
  }

  /** What was not acknowledged is lost. */
  async kill(): Promise<void> {
    await this.collector?.close();
    await this.registry.crash();
    this.#resources?.close();
  }

  /** `TOPIC TEXT` of each record. */
  readonly routed = (): string[] => this.registry.records.map(({ topic, text }) => `${topic} ${text}`).sort();
  readonly texts = (): string[] => this.registry.texts();
  /** The sources of containers that have a checkpoint. */
  readonly remembered = (): string[] =>
    [...this.registry.checkpoints.keys()].filter((id) => id !== 'containers:docker');
  /** Those of the collector and of its sources. */
  readonly problems = (): string[] => [
    ...this.collector.problems(),
    ...this.registry.sources.flatMap((source) => source.status().problem ?? []),
  ];
  readonly unreadBytes = (): number =>
    this.registry.sources.reduce((sum, source) => sum + source.status().unreadBytes, 0);
}

export async function withEngine(listEveryMs = 100): Promise<{ host: string; engine: MockEngine; agent: TestAgent }> {
  const host = await temporaryHost();
  const engine = new MockEngine(host);
  await engine.listen();
  onTestFinished(() => engine.close());
  return { host, engine, agent: new TestAgent({ dockerSocket: engine.socket, hostRoot: host }, { listEveryMs }) };
}
