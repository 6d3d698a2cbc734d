import type { SourceCheckpoint, SourceHandle } from '../common/source.js';
import { FileSource } from '../files/file-source.js';
import { outputIdOf, type ContainerParts } from './container-output.js';
import { isGoneFromHost, mountedFilePrefix, ownFilePrefix, type ContainersPipeline } from './inner-files.js';
import { noFiles, checkpointOriginOf } from './origin.js';

/**
 * Cleans up after containers that vanished while the agent was down: flushes their buffered records, reports possible
 * losses to the ledger, and deletes their checkpoints.
 */
export class Leftovers {
  readonly #parts: ContainerParts;
  readonly #handles = new Set<SourceHandle>();
  readonly #askedTopics = new Set<string>();
  #isClosed = false;

  constructor(parts: ContainerParts) {
    this.#parts = parts;
  }

  /** Waits for the checkpoints, which may take as long as the server is down. */
  async settle(pipeline: ContainersPipeline, isGone: (containerKey: string) => boolean): Promise<void> {
    const { registry, hostRoot, claims } = this.#parts;
    if (this.#askedTopics.has(pipeline.topic)) return;
    this.#askedTopics.add(pipeline.topic);
    const saved = await registry.saved(pipeline.topic).catch(() => []);
    this.#askedTopics.delete(pipeline.topic);
    for (const [id, checkpoint] of saved) {
      const key = containerKeyOf(id);
      const isLeft = id.startsWith(mountedFilePrefix) ? await isGoneFromHost(hostRoot, id) : key && isGone(key);
      if (isLeft && !claims.has(id) && !this.#isClosed) this.#finish(id, checkpoint, pipeline);
    }
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await Promise.all([...this.#handles].map((handle) => handle.remove()));
  }

  #finish(id: string, checkpoint: SourceCheckpoint, pipeline: ContainersPipeline): void {
    const { registry, resources, logger, claims } = this.#parts;
    const origin = checkpointOriginOf(checkpoint);
    if (!origin) return registry.forget(id);
    const source = new FileSource({
      ...origin,
      id,
      labels: { ...this.#parts.labels, ...pipeline.labels, ...origin.labels },
      pipeline,
      resources,
      logger,
      files: noFiles,
      onClosed: () => {
        claims.delete(id);
        this.#handles.delete(handle);
      },
    });
    claims.add(id);
    source.finish();
    const handle = source.addTo(registry, pipeline.topic);
    this.#handles.add(handle);
  }
}

function containerKeyOf(id: string): string | undefined {
  const prefix = [outputIdOf(''), ownFilePrefix].find((each) => id.startsWith(each));
  return prefix && id.slice(prefix.length).split(' ')[0];
}
