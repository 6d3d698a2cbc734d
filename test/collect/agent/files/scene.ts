/** A directory, a registry that outlives the agent, and runs of the file collector between them. */
import fs from 'node:fs';
import path from 'node:path';
import { expect, onTestFinished } from 'vitest';
import type { PreparedPipeline } from '../../../../src/collect/agent/common/parts.js';
import type { StateFiles } from '../../../../src/collect/agent/common/state-files.js';
import { FileCollector } from '../../../../src/collect/agent/files/file-collector.js';
import { FileResources } from '../../../../src/collect/agent/files/resources.js';
import type { FileResourcesOptions } from '../../../../src/collect/agent/files/resources.js';
import { loadProcessor } from '../../../../src/collect/agent/processing/load-processor.js';
import { noLogger } from '../../../../src/lib/base/ports/logger.js';
import type { FilesSource, PipelineSpec } from '../../../../src/server/pipelines/pipeline.js';
import { temporaryDirectory } from '../../../support/temporary-directory.js';
import { MemoryRegistry } from '../support/memory-registry.js';
import type { MemoryRegistryOptions } from '../support/memory-registry.js';

type FilesPipeline = PreparedPipeline<FilesSource>;
export type PipelineParts = Partial<Omit<FilesPipeline, 'source'> & FilesSource>;

const never = 3_600_000;
/** Only events find changes, and nothing times out, unless a test says otherwise. */
const timings = {
  pollMs: never,
  searchMs: never,
  debounceMs: 1,
  lingerMs: never,
  halfLineMs: never,
  lastLineMs: never,
};

export async function scene(options: FileResourcesOptions & MemoryRegistryOptions & { stateFiles?: StateFiles } = {}) {
  const directory = fs.realpathSync(await temporaryDirectory());
  const at = (name: string): string => path.join(directory, name);
  const registry = new MemoryRegistry(options);
  const warnings: string[] = [];
  const warn = (message: string, fields?: object): void => void warnings.push(`${message} ${JSON.stringify(fields)}`);
  let running: { collector: FileCollector; resources: FileResources } | undefined;

  const pipeline = async (parts: PipelineParts = {}): Promise<FilesPipeline> => {
    const { paths = ['*.log'], exclude = [], start = 'beginning', encoding, ...rest } = parts;
    const source: FilesSource = { type: 'files', paths: paths.map(at), exclude: exclude.map(at), start, encoding };
    const plain = { name: 'app', topic: 'logs', labels: {}, source, ...rest } satisfies PipelineSpec;
    return { mayRead: () => true, processor: await loadProcessor(plain), ...plain };
  };
  const start = async (...pipelines: PipelineParts[]): Promise<FileCollector> => {
    const resources = new FileResources({ ...options, timings: { ...timings, ...options.timings } });
    const collector = new FileCollector(
      { registry, logger: { ...noLogger, warn }, labels: { host: 'here' }, stateFiles: options.stateFiles },
      resources,
    );
    running = { collector, resources };
    const prepared = await Promise.all((pipelines.length > 0 ? pipelines : [{}]).map(pipeline));
    expect(await collector.apply(prepared)).toEqual(new Map());
    return collector;
  };
  /** What is not acknowledged is lost. */
  const stop = async (): Promise<void> => {
    const { collector, resources } = running ?? {};
    running = undefined;
    await collector?.close();
    await registry.crash();
    resources?.close();
  };
  onTestFinished(async () => {
    await stop();
    expect(registry.errors).toEqual([]);
    expect(openFiles()).toEqual([]);
  });

  const until = <Value>(value: () => Value) => expect.poll(value, { interval: 2 });
  const stored = async (...lines: string[]): Promise<void> => {
    await until(() => registry.records.length).toBeGreaterThanOrEqual(lines.length);
    await registry.idle();
    expect(registry.texts()).toEqual(lines);
  };
  /** Reads all that is there, so that a line which is going to be repeated has been. */
  const drained = async (): Promise<string[]> => {
    await running?.collector.finish();
    await until(() => registry.sources.filter(({ id }) => id.startsWith('file:')).map(({ id }) => id)).toEqual([]);
    return registry.texts();
  };
  /** The files below the directory that this process has open. Empty where the system does not tell. */
  const openFiles = (): string[] =>
    (fs.existsSync('/proc/self/fd') ? fs.readdirSync('/proc/self/fd') : []).flatMap((descriptor) => {
      try {
        const target = fs.readlinkSync(`/proc/self/fd/${descriptor}`);
        return target.startsWith(`${directory}/`) ? [path.relative(directory, target)] : [];
      } catch {
        return [];
      }
    });
  /** The ids of the logs that have a checkpoint. */
  const known = (): string[] => [...registry.checkpoints.keys()].filter((id) => id.startsWith('file:'));
  const unread = (): number => registry.sources.reduce((sum, source) => sum + source.status().unreadBytes, 0);
  const write = (name: string, content: string | Buffer): void => {
    fs.mkdirSync(path.dirname(at(name)), { recursive: true });
    fs.writeFileSync(at(name), content);
  };
  const append = (name: string, content: string | Buffer): void => fs.appendFileSync(at(name), content);
  const rename = (from: string, to: string): void => fs.renameSync(at(from), at(to));
  const remove = (name: string): void => fs.rmSync(at(name), { recursive: true });
  const agent = { registry, pipeline, start, stop, until, stored, drained, known, unread, openFiles, warnings };
  return { directory, at, write, append, rename, remove, ...agent };
}

export function numbered(prefix: string, count: number): string[] {
  return Array.from({ length: count }, (_, index) => `${prefix} ${index}`);
}

export function textOf(lines: readonly string[]): string {
  return lines.map((line) => `${line}\n`).join('');
}
