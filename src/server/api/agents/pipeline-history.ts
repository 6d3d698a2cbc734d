/** The versions of all pipelines, and how a change alters them. The code is pure: the system table stores the edits. */
import { isDeepStrictEqual } from 'node:util';
import { LogboomError } from '../../../lib/base/errors.js';
import type { CheckedPipeline } from '../../pipelines/central.js';
import type { PipelineChange, PipelineVersion } from '../../../lib/proto/generated/logboom/v1/agents.js';
import type { TableEdits, TableState } from '../streams/system-table.js';

/** A value of the table, under the key `NAME/VERSION`. */
export interface StoredVersion extends PipelineVersion {
  /** The table's revision before the change that made this version. It orders the versions of different pipelines. */
  readonly revision: number;
}

export type VersionStamp = Pick<PipelineVersion, 'timeUnixMs' | 'author'>;

export interface PipelinePlan<Result> {
  readonly edits: TableEdits<StoredVersion>;
  readonly result: Result;
}

export interface GroupPipelines {
  readonly tag: string;
  readonly groupKnown: boolean;
  readonly pipelines: readonly StoredVersion[];
}

export const historyLimits = {
  /** Deleted pipelines do not count. */
  pipelines: 500,
  /** The number of versions that are kept of one pipeline. */
  versions: 20,
  /** The number of versions that are kept of all pipelines together, besides the current ones. */
  olderVersions: 2000,
} as const;

type Content = Omit<PipelineVersion, 'version' | keyof VersionStamp>;

export class PipelineHistory {
  readonly state: TableState<ReadonlyMap<string, StoredVersion>>;
  /** The current versions, sorted by name. */
  readonly current: readonly StoredVersion[];
  /** Each pipeline's versions, newest first. */
  readonly #versions = new Map<string, StoredVersion[]>();
  /** The map has every group that a kept version names. */
  readonly #groups = new Map<string, StoredVersion[]>();

  constructor(state: TableState<ReadonlyMap<string, StoredVersion>>) {
    this.state = state;
    for (const stored of [...state.entries.values()].sort((one, other) => other.version - one.version)) {
      this.#versions.set(stored.name, [...(this.#versions.get(stored.name) ?? []), stored]);
      for (const group of stored.groups) if (!this.#groups.has(group)) this.#groups.set(group, []);
    }
    this.current = [...this.#versions.keys()].sort().flatMap((name) => this.#current(name) ?? []);
    for (const stored of this.current) for (const group of stored.groups) this.#groups.get(group)?.push(stored);
  }

  /** Returns the versions, newest first. @throws LogboomError PIPELINE_NOT_FOUND */
  versionsOf(name: string): readonly StoredVersion[] {
    return this.#versions.get(name) ?? notFound(name, 'does not exist');
  }

  ofGroup(group: string): GroupPipelines {
    const pipelines = this.#groups.get(group);
    if (pipelines === undefined) return { tag: `${this.state.epoch}`, groupKnown: false, pipelines: [] };
    // Any change alters the tag: a version that joins the group has the highest revision, and one that only leaves
    // lowers the count.
    const newest = Math.max(0, ...pipelines.map(({ revision }) => revision));
    return { tag: `${this.state.epoch}-${newest}-${pipelines.length}`, groupKnown: true, pipelines };
  }

  apply(pipelines: readonly CheckedPipeline[], stamp: VersionStamp): PipelinePlan<PipelineChange[]> {
    const changes = pipelines.map((pipeline) => this.#next({ ...pipeline, deleted: false, copyOf: 0 }, stamp));
    return this.#plan(changes, changes);
  }

  delete(name: string, stamp: VersionStamp): PipelinePlan<PipelineVersion> {
    const { groups } =
      this.#current(name) ?? notFound(name, this.#versions.has(name) ? 'is deleted already' : 'does not exist');
    const change = this.#next({ name, groups, definition: '', deleted: true, copyOf: 0 }, stamp);
    return this.#plan([change], change.pipeline);
  }

  rollback(name: string, to: number | undefined, stamp: VersionStamp): PipelinePlan<PipelineChange> {
    const versions = this.versionsOf(name);
    const usable = versions.filter(({ deleted }) => !deleted);
    const target = usable.find((stored) => (to === undefined ? stored !== versions[0] : stored.version === to));
    if (target === undefined) {
      const kept = usable.map(({ version }) => version).join(', ') || 'none';
      notFound(
        name,
        `has no ${to === undefined ? 'earlier version' : `version ${to}`} to roll back to (kept: ${kept})`,
      );
    }
    const change = this.#next({ ...target, copyOf: target.version }, stamp);
    return this.#plan([change], change);
  }

  #current(name: string): StoredVersion | undefined {
    const newest = this.#versions.get(name)?.[0];
    return newest?.deleted ? undefined : newest;
  }

  #next(content: Content, stamp: VersionStamp): { readonly pipeline: StoredVersion; readonly changed: boolean } {
    const current = this.#current(content.name);
    if (current !== undefined && !content.deleted && isSame(current, content))
      return { pipeline: current, changed: false };
    const version = (this.#versions.get(content.name)?.[0]?.version ?? 0) + 1;
    return { pipeline: { ...content, ...stamp, version, revision: this.state.revision }, changed: true };
  }

  /** Stores the new versions, and removes the oldest beyond the limits. */
  #plan<Result>(
    changes: readonly { pipeline: StoredVersion; changed: boolean }[],
    result: Result,
  ): PipelinePlan<Result> {
    const edits = new Map<string, StoredVersion | undefined>();
    const after = new Map(this.#versions);
    for (const { pipeline } of changes.filter(({ changed }) => changed)) {
      edits.set(keyOf(pipeline), pipeline);
      after.set(pipeline.name, [pipeline, ...(after.get(pipeline.name) ?? [])]);
    }
    const older: StoredVersion[] = [];
    const dropped: StoredVersion[] = [];
    let count = 0;
    for (const versions of after.values()) {
      const current = versions[0]?.deleted ? 0 : 1;
      count += current;
      older.push(...versions.slice(current, historyLimits.versions));
      dropped.push(...versions.slice(historyLimits.versions));
    }
    if (count > historyLimits.pipelines) {
      const message = `a cluster has at most ${historyLimits.pipelines} pipelines, and this would make ${count}; merge or delete some`;
      throw new LogboomError('PIPELINE_LIMIT_REACHED', message, { facts: { max: historyLimits.pipelines } });
    }
    dropped.push(...older.sort((one, other) => other.revision - one.revision).slice(historyLimits.olderVersions));
    for (const stored of dropped) edits.set(keyOf(stored), undefined);
    return { edits, result };
  }
}

const keyOf = ({ name, version }: PipelineVersion): string => `${name}/${version}`;

/** The order of keys means nothing. */
function isSame(one: Content, other: Content): boolean {
  return isDeepStrictEqual([one.groups, JSON.parse(one.definition)], [other.groups, JSON.parse(other.definition)]);
}

function notFound(name: string, problem: string): never {
  const shown = name.slice(0, 200);
  throw new LogboomError('PIPELINE_NOT_FOUND', `pipeline ${JSON.stringify(shown)} ${problem}`, {
    facts: { pipeline: shown },
  });
}
