/** Runs the local and the central pipelines as one list, and restarts only those that change. */
import { asError, LogboomError } from '../../lib/base/errors.js';
import type { Logger } from '../../lib/base/ports/logger.js';
import { Semaphore } from '../../lib/async/semaphore.js';
import type { PipelineSpec } from '../../server/pipelines/pipeline.js';
import { canonicalJson } from '../../server/pipelines/schema.js';
import { escapeGlob } from '../../server/pipelines/values.js';
import type { Collectors } from './collectors.js';
import type { PreparedPipeline } from './common/parts.js';
import type { RedactionCounts } from '../../server/pipelines/redactor.js';
import type { StateFiles } from './common/state-files.js';
import type { AgentSettings } from './config/settings.js';
import { loadProcessor, redactorOf } from './processing/load-processor.js';
import { redactionWarnings } from '../../server/pipelines/redaction-warnings.js';
import { createStateKey, newStateKey, readStateKey } from './processing/state-cipher.js';
import { centralPolicy, localPolicy, type ReadPolicy } from './read-policy.js';
import type { PipelineStatus } from './status/status.js';

type Origin = PipelineStatus['origin'];

interface Entry {
  readonly origin: Origin;
  /** The pipeline as configured, before the agent's labels and exclusions are added. */
  readonly pipeline: PipelineSpec;
  readonly key: string;
  readonly outcome: PreparedPipeline | Error;
}

const splitWarning =
  "a record was sent after a pause of its writer; the server's masks miss a secret that such a pause splits, so give the pipeline these masks too";

export class RunningPipelines {
  readonly #collectors: Pick<Collectors, 'apply' | 'matches'>;
  readonly #logger: Logger;
  readonly #stateFiles: StateFiles | undefined;
  /** The counts are keyed by pipeline name, so that they outlast a pipeline's versions. */
  readonly #counts = new Map<string, RedactionCounts>();
  #settings: AgentSettings | undefined;
  #central: readonly PipelineSpec[] = [];
  #entries: readonly Entry[] = [];
  /** The error of each pipeline that the collectors cannot run, by name. */
  #failures: ReadonlyMap<string, Error> = new Map();
  #logged: ReadonlySet<string> = new Set();
  readonly #mutex = new Semaphore(1);

  /** @param stateFiles missing in a dry run, which stores no checkpoints */
  constructor(collectors: Pick<Collectors, 'apply' | 'matches'>, logger: Logger, stateFiles?: StateFiles) {
    this.#stateFiles = stateFiles;
    this.#collectors = collectors;
    this.#logger = logger;
  }

  /** @throws LogboomError CONFIGURATION_INVALID when a parser does not load; nothing has changed then */
  setLocal(settings: AgentSettings): Promise<void> {
    return this.#mutex.run(() => this.#run(settings, this.#central));
  }

  /** Starts a pipeline, or replaces the one of that name. If this throws, the previous version keeps running. */
  runCentral(pipeline: PipelineSpec): Promise<void> {
    return this.#mutex.run(async () => {
      const settings = this.#settings;
      if (!settings) throw new Error('the agent is stopping');
      const before = this.#central;
      const { outcome } = await this.#prepareCentral(pipeline, settings, await this.#centralPolicy(settings));
      if (outcome instanceof Error) throw outcome;
      // Sort by name, so that a file that two pipelines match goes to the same one in every run.
      const next = [...before.filter(({ name }) => name !== pipeline.name), pipeline];
      await this.#run(
        settings,
        next.sort((left, right) => (left.name < right.name ? -1 : 1)),
      );
      const failure = this.#failures.get(pipeline.name);
      if (!failure) return;
      await this.#run(settings, before);
      throw failure;
    });
  }

  stopCentral(name: string): Promise<void> {
    return this.#mutex.run(async () => {
      if (this.#settings)
        await this.#run(
          this.#settings,
          this.#central.filter((pipeline) => pipeline.name !== name),
        );
    });
  }

  /** Retries the failed pipelines, because a port may have become free. */
  retry(): Promise<void> {
    return this.#mutex.run(async () => {
      if (this.#settings && this.#failures.size > 0) await this.#run(this.#settings, this.#central);
    });
  }

  status(): PipelineStatus[] {
    return this.#entries.map((entry) => {
      const { name, topic, source } = entry.pipeline;
      return {
        name,
        topic,
        type: source.type,
        origin: entry.origin,
        problem: this.#failureOf(entry)?.message,
        ...this.#counts.get(name),
      };
    });
  }

  /** Returns a sentence for each mask and drop that has matched nothing so far. */
  unmatchedRules(): string[] {
    return this.#entries.flatMap(({ pipeline, outcome }) =>
      (outcome instanceof Error ? [] : (outcome.redactor?.unmatched() ?? [])).map(
        ({ kind, source }) => `pipeline ${pipeline.name}: the ${kind} '${source}' never matched`,
      ),
    );
  }

  /** Waits for a change that is in progress, and makes none after it. */
  close(): Promise<void> {
    return this.#mutex.run(() => Promise.resolve((this.#settings = undefined)));
  }

  #failureOf({ pipeline, outcome }: Entry): Error | undefined {
    return outcome instanceof Error ? outcome : this.#failures.get(pipeline.name);
  }

  async #run(settings: AgentSettings, central: readonly PipelineSpec[]): Promise<void> {
    const entries: Entry[] = [];
    const local = await localPolicy(settings);
    for (const pipeline of settings.pipelines) {
      const entry = await this.#prepare('local', pipeline, settings, local);
      if (entry.outcome instanceof Error)
        throw new LogboomError('CONFIGURATION_INVALID', `pipeline ${pipeline.name}: ${entry.outcome.message}`);
      entries.push(entry);
    }
    const limited = await this.#centralPolicy(settings);
    for (const pipeline of central) entries.push(await this.#prepareCentral(pipeline, settings, limited));

    const prepared = entries.flatMap(({ outcome }) => (outcome instanceof Error ? [] : [outcome]));
    this.#failures = await this.#collectors.apply(prepared);
    this.#entries = entries;
    this.#settings = settings;
    this.#central = central;
    this.#logChanges();
  }

  async #centralPolicy(settings: AgentSettings): Promise<ReadPolicy> {
    return centralPolicy(await localPolicy(settings), settings.allowedPaths);
  }

  async #prepareCentral(pipeline: PipelineSpec, settings: AgentSettings, policy: ReadPolicy): Promise<Entry> {
    if (!settings.pipelines.some(({ name }) => name === pipeline.name))
      return this.#prepare('central', pipeline, settings, policy);
    const outcome = new Error("a pipeline in the agent's own configuration has the same name; rename one of them");
    return { origin: 'central', pipeline, key: '', outcome };
  }

  async #prepare(origin: Origin, pipeline: PipelineSpec, settings: AgentSettings, policy: ReadPolicy): Promise<Entry> {
    let { source } = pipeline;
    // The policy refuses these files too, by any name, but each of them would be listed as a problem.
    if (source.type === 'files') source = { ...source, exclude: [...source.exclude, escapeGlob(settings.stateDir)] };
    const completed = { ...pipeline, source, labels: { ...settings.labels, ...pipeline.labels } };
    const key = `${policy.key} ${canonicalJson(completed)}`;
    const known = this.#entries.find((entry) => entry.key === key && !(entry.outcome instanceof Error));
    if (known) return known;
    try {
      await policy.check(pipeline);
      const outcome = { ...completed, ...(await this.#processing(pipeline)), mayRead: policy.mayRead };
      for (const problem of redactionWarnings(pipeline))
        this.#logger.warn('a mask or drop may be mistaken', { pipeline: pipeline.name, problem });
      return { origin, pipeline, key, outcome };
    } catch (error) {
      return { origin, pipeline, key, outcome: asError(error) };
    }
  }

  async #processing(pipeline: PipelineSpec): Promise<Pick<PreparedPipeline, 'processor' | 'redactor' | 'stateKey'>> {
    const files = this.#stateFiles;
    const redactor = redactorOf(pipeline, this.#counts.get(pipeline.name));
    if (redactor) this.#counts.set(pipeline.name, redactor.counts);
    const stateKey = files && (await this.#stateKey(files, redactor !== undefined));
    let mustWarn = !pipeline.mask?.length;
    const onEarlyEnd = (): void => {
      if (mustWarn) this.#logger.warn(splitWarning, { pipeline: pipeline.name, topic: pipeline.topic });
      mustWarn = false;
    };
    return { redactor, stateKey, processor: await loadProcessor(pipeline, { redactor, stateKey, onEarlyEnd }) };
  }

  /** Every pipeline gets the key, because the server may begin to mask its topic at any time. */
  async #stateKey(files: StateFiles, isNeeded: boolean): Promise<Buffer> {
    try {
      return (await readStateKey(files)) ?? (await createStateKey(files));
    } catch (error) {
      if (isNeeded) throw error;
      // A full disk must not stop collection. If this key is used at all, the ledger reports what is lost with it.
      return newStateKey();
    }
  }

  /** Logs the changes to local pipelines. `CentralPipelines` logs the central ones, with their versions. */
  #logChanges(): void {
    const logged = new Set<string>();
    for (const entry of this.#entries.filter(({ origin }) => origin === 'local')) {
      const { name: pipeline, topic, source } = entry.pipeline;
      const problem = this.#failureOf(entry)?.message;
      const problemKey = `${entry.key} ${problem}`;
      logged.add(problemKey);
      if (this.#logged.has(problemKey)) continue;
      const fields = { pipeline, source: source.type, topic };
      if (problem !== undefined) {
        this.#logger.error('pipeline cannot run', { ...fields, problem });
        continue;
      }
      this.#logger.info('pipeline runs', fields);
      for (const [glob, files] of this.#collectors.matches(entry.pipeline))
        if (files > 0) this.#logger.info('following files', { pipeline, glob, files });
        else this.#logger.warn('the glob matches no file yet; it is watched', { pipeline, glob });
    }
    this.#logged = logged;
  }
}
