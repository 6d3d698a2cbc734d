/** The agent's settings (docs/send/agent.md). A file and the flags both give them as plain data. */
import { formatExactBytes } from '../../../lib/base/units.js';
import {
  filesInTotalMin,
  logFileLimits,
  rotationInterval,
  rotationIntervalRule,
} from '../../../lib/own-logs/limits.js';
import type { ConfigField } from '../../../server/pipelines/field.js';
import type { PipelineSpec } from '../../../server/pipelines/pipeline.js';
import { readPipelines } from '../../../server/pipelines/schema.js';
import {
  readGlob,
  readConfiguredLabels,
  readListenAddress,
  readName,
  readPath,
} from '../../../server/pipelines/values.js';
import type { LocalPlace } from '../../../server/pipelines/values.js';
import type { Labels } from '../common/source.js';

/** A setting that is not given is absent, not undefined, so that one source of settings can be spread over another. */
export interface GivenSettings {
  readonly address?: string;
  readonly tokenFile?: string;
  readonly allowPlaintextToken?: boolean;
  /** This is present, even if empty, when TLS is used. */
  readonly tls?: Readonly<Partial<Record<'caFile' | 'certFile' | 'keyFile' | 'serverName', string>>>;
  readonly stateDir?: string;
  readonly name?: string;
  readonly group?: string;
  /** The address of the metrics listener, as HOST:PORT. */
  readonly metrics?: string;
  readonly labels: Labels;
  readonly allowedPaths: readonly string[];
  readonly limits: { readonly openFiles?: number; readonly cpu?: number; readonly bandwidth?: number };
  readonly containers: Readonly<Partial<Record<ContainerSetting, string>>>;
  readonly listeners: ListenerSettings;
  readonly log: LogSettings;
  readonly pipelines: readonly PipelineSpec[];
}

export interface AgentSettings extends GivenSettings {
  readonly stateDir: string;
}

type ContainerSetting =
  'dockerSocket' | 'hostRoot' | 'podLogDirectory' | 'apiServer' | 'nodeName' | 'tokenFile' | 'caFile';

export interface ListenerSettings {
  readonly certificateFile?: string;
  readonly keyFile?: string;
  readonly clientCaFile?: string;
  readonly allowInsecure?: boolean;
  readonly messageBytes?: number;
  readonly queueBytes?: number;
}

interface LogSettings {
  readonly level?: 'debug' | 'info' | 'warn' | 'error';
  readonly format?: 'text' | 'json';
  readonly file?: string;
  readonly fileBytes?: number;
  readonly fileAgeMs?: number;
  readonly totalBytes?: number;
  readonly topic?: boolean;
}

type Readers = Readonly<Record<string, (field: ConfigField) => unknown>>;
type Section<Of extends Readers> = { [Key in keyof Of]?: Exclude<ReturnType<Of[Key]>, undefined> };

function readSection<Of extends Readers>(
  section: ConfigField,
  readers: Of,
  hints?: Record<string, string>,
): Section<Of> {
  if (section.value === null) return {};
  const fields = Object.entries(section.fields(Object.keys(readers), hints));
  const values = fields.map(([key, field]) => [key, field && readers[key]?.(field)]);
  return Object.fromEntries(values.filter(([, value]) => value !== undefined)) as Section<Of>;
}

const inPipeline = 'it belongs to an item of "pipelines"';
const hints = {
  token: 'put the token in a file and name that as "tokenFile", or set LOGBOOM_TOKEN',
  server: 'did you mean address?',
  dataDir: 'that is a setting of the server; the agent has "stateDir"',
  ...Object.fromEntries(['topic', 'files', 'paths', 'parser', 'multiline', 'syslog'].map((key) => [key, inPipeline])),
};

/**
 * @param isDryRun whether to also accept a file written for `logboom pipeline apply`
 * @throws FieldError
 */
export function readSettings(root: ConfigField, place: LocalPlace, isDryRun = false): GivenSettings {
  const file = (field: ConfigField): string => readPath(field, place);
  const line = (field: ConfigField): string => field.line();
  const flag = (field: ConfigField): boolean => field.flag();
  const list = (field: ConfigField): ConfigField[] => (field.value === null ? [] : field.items());
  const settings = readSection(
    root,
    {
      address: (field) => field.items().map(line).join(','),
      tokenFile: file,
      allowPlaintextToken: flag,
      tls: (field) => {
        if (!field.isMap) return field.flag() ? {} : undefined;
        const tls = readSection(field, { caFile: file, certFile: file, keyFile: file, serverName: line });
        return !tls.certFile === !tls.keyFile ? tls : field.refuse('needs both "certFile" and "keyFile", or neither');
      },
      stateDir: file,
      name: readName,
      group: readName,
      metrics: readListenAddress,
      labels: readConfiguredLabels,
      allowedPaths: (field) =>
        list(field).map((item) => {
          if (/^(container|listen):./.test(item.line())) return item.line();
          return item.line().endsWith('/') ? file(item) : readGlob(item, place);
        }),
      limits: (field) =>
        readSection(field, { openFiles: (count) => count.count(8, 1_000_000), cpu: readCpu, bandwidth: readRate }),
      containers: (field) =>
        readSection(
          field,
          {
            dockerSocket: (socket) => file(socket.with(socket.line().replace(/^unix:\/\//, ''))),
            hostRoot: file,
            podLogDirectory: file,
            apiServer: line,
            nodeName: line,
            tokenFile: file,
            caFile: file,
          },
          { include: inPipeline, exclude: inPipeline },
        ),
      listeners: (field) => {
        const listeners = readSection(field, {
          certificateFile: file,
          keyFile: file,
          clientCaFile: file,
          allowInsecure: flag,
          messageBytes: (size) => size.bytes(480, 16 << 20),
          queueBytes: (size) => size.bytes(1 << 10, 2 ** 34),
        });
        const { certificateFile, keyFile, clientCaFile } = listeners;
        if ((certificateFile ?? keyFile ?? clientCaFile) && !(certificateFile && keyFile))
          field.refuse('TLS needs both "certificateFile" and "keyFile"');
        return listeners;
      },
      log: (field) => readLog(field, place),
      pipelines: (field) => readPipelines(isDryRun ? list(field).map(withoutGroups) : list(field), place),
    },
    hints,
  );
  return {
    labels: {},
    allowedPaths: [],
    limits: {},
    containers: {},
    listeners: {},
    log: {},
    pipelines: [],
    ...settings,
  };
}

function readLog(section: ConfigField, place: LocalPlace): LogSettings {
  const { fileBytes, fileAgeMs, totalBytes } = logFileLimits;
  const log = readSection(section, {
    level: (level) => level.word(['debug', 'info', 'warn', 'error'], { warning: 'warn', err: 'error', trace: 'debug' }),
    format: (format) => format.word(['text', 'json']),
    file: (file) => readPath(file, place),
    fileBytes: (size) => size.bytes(fileBytes.min, fileBytes.max),
    fileAgeMs: (age) => {
      const ageMs = age.durationMs(fileAgeMs.min, fileAgeMs.max);
      return rotationInterval(ageMs) === undefined ? age.refuseValue(rotationIntervalRule) : ageMs;
    },
    totalBytes: (size) => size.bytes(totalBytes.min, totalBytes.max),
    topic: (topic) => topic.flag(),
  });
  const oneFile = log.fileBytes ?? fileBytes.default;
  if ((log.totalBytes ?? totalBytes.default) < filesInTotalMin * oneFile)
    section.refuse(`"totalBytes" must be at least three times "fileBytes" (${formatExactBytes(oneFile)})`);
  return log;
}

function withoutGroups(pipeline: ConfigField): ConfigField {
  return pipeline.isMap ? pipeline.with({ ...(pipeline.value as object), groups: undefined }) : pipeline;
}

/** Parses a share of one core, such as `25%` or `0.25`. */
function readCpu(field: ConfigField): number {
  const [, amount, percent] = /^(\d*\.?\d+)\s*(%?)$/.exec(field.text().trim()) ?? [];
  const share = Number(amount) / (percent ? 100 : 1);
  return share >= 0.01 && share <= 1 ? share : field.refuseValue('is not a share of one core from 1% to 100%');
}

/** Parses bytes per second, such as `10MB/s` or `10MB`. */
function readRate(field: ConfigField): number {
  return field.with(field.text().replace(/\s*\/\s*s(ec)?$/i, '')).bytes(1 << 10, 2 ** 40);
}

/** Scalar values of `above` take precedence. Lists and maps are merged, with the pipelines of `above` first. */
export function mergeSettings(below: GivenSettings, above: GivenSettings): GivenSettings {
  return {
    ...below,
    ...above,
    ...((below.tls ?? above.tls) && { tls: { ...below.tls, ...above.tls } }),
    labels: { ...below.labels, ...above.labels },
    allowedPaths: [...below.allowedPaths, ...above.allowedPaths],
    limits: { ...below.limits, ...above.limits },
    containers: { ...below.containers, ...above.containers },
    listeners: { ...below.listeners, ...above.listeners },
    log: { ...below.log, ...above.log },
    pipelines: [...above.pipelines, ...below.pipelines],
  };
}

/** The settings that differ and are read only at the start. */
export function needingRestart(running: AgentSettings, next: AgentSettings): string[] {
  const keys = Object.keys({ ...running, ...next }) as (keyof AgentSettings)[];
  return keys
    .filter((key) => key !== 'pipelines' && key !== 'labels' && key !== 'allowedPaths')
    .filter((key) => JSON.stringify(running[key]) !== JSON.stringify(next[key]));
}
