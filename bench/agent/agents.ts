/** The two agents, each sending the files of a directory to a Logboom node. */
import { writeFileSync } from 'node:fs';
import path from 'node:path';
import { LaunchedProcess, logboomCommand } from '../../test/support/processes/launcher.js';
import { topic, type BenchNode } from '../support/nodes.js';
import { requireProgram } from '../support/programs.js';
import type { Input } from './inputs.js';

export interface Job {
  readonly node: BenchNode;
  readonly input: Input;
  readonly glob: string;
  /** For the agent's own files. */
  readonly directory: string;
}

export type StartAgent = (job: Job) => LaunchedProcess;

export function startWith(command: readonly string[], directory: string, configuration: object): LaunchedProcess {
  const file = path.join(directory, 'configuration.json');
  writeFileSync(file, JSON.stringify(configuration));
  return new LaunchedProcess([...command, '--config', file], { env: {}, showsLog: true });
}

/** @param nodeFlags of Node itself, such as `--cpu-prof` */
export const logboomAgent =
  (nodeFlags: readonly string[]): StartAgent =>
  ({ node, input, glob, directory }) =>
    startWith(logboomCommand(['agent'], nodeFlags), directory, {
      address: node.address,
      stateDir: path.join(directory, 'state'),
      log: { level: 'warn' },
      pipelines: [{ name: 'bench', topic, files: glob, ...input.pipeline }],
    });

/** It keeps its positions in memory only, which is its default. So is gzip. */
export function collector(compression: 'gzip' | 'zstd'): StartAgent {
  const program = requireProgram('otelcol');
  return ({ node, input, glob, directory }) =>
    startWith([program], directory, {
      receivers: { file_log: { include: [glob], start_at: 'beginning', ...input.receiver } },
      processors: { batch: {} },
      exporters: {
        otlp_http: {
          endpoint: node.apiUrl,
          headers: { 'x-logboom-topic': topic },
          compression,
          sending_queue: { block_on_overflow: true },
        },
      },
      service: {
        telemetry: { metrics: { level: 'none' }, logs: { level: 'warn' } },
        pipelines: { logs: { receivers: ['file_log'], processors: ['batch'], exporters: ['otlp_http'] } },
      },
    });
}
