/** Shows what records the sources would become, with no server and no state. */
import { hostname } from 'node:os';
import { noLogger } from '../../lib/base/ports/logger.js';
import type { PipelineSpec } from '../../server/pipelines/pipeline.js';
import { escapeGlob } from '../../server/pipelines/values.js';
import { Collectors } from './collectors.js';
import type { AgentSettings } from './config/settings.js';
import { printingRegistry, type Printer } from './delivery/dry-run.js';
import { redactionWarnings } from '../../server/pipelines/redaction-warnings.js';
import { RunningPipelines } from './running-pipelines.js';

/**
 * Reads files from their beginning to their present end. Listeners are not opened.
 *
 * @returns one message for each input that could not be read
 */
export async function dryRun(
  settings: AgentSettings,
  printer: Printer,
  note: (text: string) => void,
): Promise<string[]> {
  const registry = printingRegistry(printer);
  const labels = { host: settings.name ?? hostname() };
  const collectors = new Collectors({ registry, logger: noLogger, labels }, settings);
  const running = new RunningPipelines(collectors, noLogger);
  const pipelines = settings.pipelines.flatMap((pipeline): PipelineSpec[] => {
    const { source } = pipeline;
    if ('listen' in source) return [];
    return ['start' in source ? { ...pipeline, source: { ...source, start: 'beginning' } } : pipeline];
  });
  try {
    await running.setLocal({ ...settings, pipelines });
    for (const pipeline of settings.pipelines)
      for (const warning of redactionWarnings(pipeline)) note(`pipeline ${pipeline.name}: ${warning}`);
    const unmatched = pipelines.flatMap((pipeline) =>
      [...collectors.matches(pipeline)].filter(([, files]) => files === 0),
    );
    for (const [glob] of unmatched) note(`the glob ${glob} matches no file`);
    await collectors.finish();
    const unread = await registry.drain();
    for (const sentence of running.unmatchedRules()) note(sentence);
    return [
      ...running.status().flatMap(({ name, problem }) => (problem ? [`pipeline ${name}: ${problem}`] : [])),
      ...collectors.problems(),
      ...[...unread].map(([id, problem]) => `${id}: ${problem}`),
    ];
  } finally {
    await collectors.close();
  }
}

/** The pipeline with these files in the place of its source. */
export function overSamples(pipeline: PipelineSpec, files: readonly string[]): PipelineSpec {
  const encoding = 'encoding' in pipeline.source ? pipeline.source.encoding : undefined;
  return {
    ...pipeline,
    source: { type: 'files', paths: files.map(escapeGlob), exclude: [], encoding, start: 'beginning' },
  };
}
