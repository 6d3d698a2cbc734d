/** The log files inside one container. */
import { stat } from 'node:fs/promises';
import path from 'node:path';
import { Semaphore } from '../../../lib/async/semaphore.js';
import type { ContainersSource } from '../../../server/pipelines/pipeline.js';
import { encodingNamed } from '../../../lib/content/encoding.js';
import { isAbsence } from '../../tailer/common/paths.js';
import type { PreparedPipeline } from '../common/parts.js';
import type { SourceCheckpoint, Labels, AgentSource, SourceHandle } from '../common/source.js';
import { FileSet, type FileRule } from '../files/file-set.js';
import { Globs } from '../files/globs.js';
import { ContainerFiles } from './container-files.js';
import type { ContainerParts } from './container-output.js';
import type { Container } from './container.js';
import { encodeOrigin, withOrigin } from './origin.js';

export type ContainersPipeline = PreparedPipeline<ContainersSource>;

/** In a source id, this prefix is followed by the container's key, a space, and the path in the container. */
export const ownFilePrefix = 'container-file:';
/**
 * This prefix is followed by the path on the host. Such a file outlives its container, and other containers may have it
 * too.
 */
export const mountedFilePrefix = 'mounted-file:';

export const isGoneFromHost = (hostRoot: string, id: string): Promise<boolean> =>
  stat(path.join(hostRoot, id.slice(mountedFilePrefix.length))).then(() => false, isAbsence);

export class InnerFiles {
  readonly #parts: ContainerParts;
  readonly #labels: Labels;
  readonly #prefix: string;
  readonly #files: ContainerFiles;
  readonly #set: FileSet;
  /** The ids of this container's files that another container reads. */
  readonly #yielded = new Set<string>();
  #rules = new Map<ContainersPipeline, FileRule>();
  #running = 0;
  #layout = '';
  #showsProblems = true;
  readonly #work = new Semaphore(1);
  #onDrained: (() => void) | undefined;

  constructor(container: Container, parts: ContainerParts) {
    const { registry, resources, logger, hostRoot } = parts;
    this.#parts = parts;
    this.#labels = container.recordLabels;
    this.#prefix = `${ownFilePrefix}${container.key} `;
    this.#files = new ContainerFiles(hostRoot);
    this.#set = new FileSet({
      idPrefix: this.#prefix,
      registry: {
        add: (source, topic) => this.#add(source, topic),
        saved: (topic) => registry.saved(topic),
        forget: (id) => registry.forget(id),
        loss: (loss) => registry.loss({ ...loss, labels: { ...parts.labels, ...this.#labels, ...loss.labels } }),
      },
      resources,
      logger: logger.child({ container: container.name }),
      files: this.#files,
    });
  }

  problems(): string[] {
    return this.#showsProblems ? this.#set.problems() : [];
  }

  update({ layout, mayWrite }: Container, pipelines: readonly ContainersPipeline[]): Promise<void> {
    return this.#inOrder(async () => {
      const hasMoved = JSON.stringify(layout) !== this.#layout;
      this.#layout = JSON.stringify(layout);
      // A stopped container's in-memory files are gone, which no operator can fix. If its overlay file system is only
      // inaccessible, the unread lines are still on the disk, so the agent keeps reporting that problem.
      this.#showsProblems = mayWrite || layout.adviceOnLayers !== undefined;
      if (hasMoved) await this.#files.update(layout);
      this.#rules = new Map(
        pipelines.map((pipeline) => [pipeline, this.#rules.get(pipeline) ?? this.#ruleOf(pipeline)]),
      );
      await this.#set.apply([...this.#rules.values()]);
      if (hasMoved) await this.#set.search();
      for (const source of this.#set.sources) {
        if (hasMoved) source.notice();
        if (!mayWrite) source.flush();
      }
    });
  }

  /** Takes over the files that another container has stopped reading. */
  retry(): void {
    if ([...this.#yielded].every((id) => this.#parts.claims.has(id))) return;
    this.#yielded.clear();
    void this.#inOrder(async () => {
      // Under new rules the set starts its sources again.
      for (const [pipeline, rule] of this.#rules) this.#rules.set(pipeline, { ...rule });
      await this.#set.apply([...this.#rules.values()]);
    });
  }

  /** The container is gone. Resolves when its files are read, or `close` was called. */
  async finish(): Promise<void> {
    this.#files.isRemoved = true;
    await this.#inOrder(() => this.#set.finish());
    if (this.#running > 0) await new Promise<void>((resolve) => (this.#onDrained = resolve));
    await this.close();
  }

  close(): Promise<void> {
    return this.#inOrder(async () => {
      await this.#set.close();
      await this.#files.close();
    });
  }

  #inOrder(work: () => Promise<void>): Promise<void> {
    return this.#work.run(work).catch((error: Error) => {
      this.#parts.logger.error("collection of a container's files failed to start", {
        ...this.#labels,
        cause: error.message,
      });
    });
  }

  #ruleOf(pipeline: ContainersPipeline): FileRule {
    const { paths, excludePaths, encoding } = pipeline.source;
    return {
      pipeline,
      globs: new Globs(paths, excludePaths),
      labels: { ...this.#parts.labels, ...pipeline.labels, ...this.#labels },
      encoding: encoding === undefined ? undefined : encodingNamed(encoding),
      mayRead: (real) => this.#files.permissionsFor(real).every((what) => pipeline.mayRead(what)),
    };
  }

  /** Gives a source its origin and, if its file is mounted, the id that all containers have for it. */
  #add(source: AgentSource, topic: string): SourceHandle {
    const { registry, claims, hostRoot } = this.#parts;
    const file = source.id.slice(this.#prefix.length);
    const hostPath = this.#files.hostPathOf(this.#files.inRealDirectory(file));
    const id = hostPath === undefined ? source.id : mountedFilePrefix + hostPath;
    if (claims.has(id)) {
      this.#yielded.add(id);
      const closed = source.close().catch(() => {});
      return { wake: () => {}, remove: () => closed };
    }
    claims.add(id);
    this.#running += 1;
    const origin = encodeOrigin({ labels: { ...this.#labels, file }, path: file, format: 'plain' });
    const handle = registry.add(
      {
        id,
        restore: (saved, limits) => source.restore(saved, limits),
        read: async (out) => {
          const outcome = await source.read(out);
          if (outcome !== 'ended' || hostPath === undefined || !this.#files.isRemoved) return outcome;
          if (await isGoneFromHost(hostRoot, id)) return outcome;
          // The next container that mounts the file resumes from this checkpoint.
          setImmediate(() => void handle.remove());
          return 'idle';
        },
        checkpoint: (): SourceCheckpoint => withOrigin(source.checkpoint(), origin),
        stored: (checkpoint) => source.stored?.(checkpoint),
        status: () => source.status(),
        finish: () => source.finish?.(),
        close: async () => {
          claims.delete(id);
          await source.close();
          if (--this.#running === 0) this.#onDrained?.();
        },
      },
      topic,
    );
    return handle;
  }
}
