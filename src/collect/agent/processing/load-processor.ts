import { createHash } from 'node:crypto';
import { fieldKey } from '../../../lib/parsers/common/fields.js';
import { jsonFields } from '../../../lib/parsers/json-fields.js';
import { compileParsing, compileRedaction, jsonNestingMax } from '../../../server/pipelines/check-parsing.js';
import type { Parsing } from '../../../server/pipelines/check-parsing.js';
import type { PipelineSpec } from '../../../server/pipelines/pipeline.js';
import type { LineProcessorFactory } from '../common/line-processor.js';
import { Redactor, type RedactionCounts } from '../../../server/pipelines/redactor.js';
import { CsvRows } from './csv-rows.js';
import type { TimePlan } from './event-times.js';
import { SingleLines } from './joiner.js';
import { JsonJoiner } from './json-joiner.js';
import { loadModuleParser } from './module-parser.js';
import { MultilineJoiner } from './multiline.js';
import { SourceProcessor, type ProcessingPlan } from './processor.js';
import { newStateKey } from './state-cipher.js';

/** Fragments are small, because the part that a full slice leaves unprocessed goes into the checkpoint. */
const jsonFragmentBytes = 32 * 1024;

/**
 * Returns undefined for a pipeline that neither drops nor masks.
 * @throws FieldError
 */
export function redactorOf(
  pipeline: Parsing,
  counts: RedactionCounts = { droppedRecords: 0, maskedMatches: 0 },
): Redactor | undefined {
  const rules = compileRedaction(pipeline);
  return rules && new Redactor(rules, counts);
}

/** @throws FieldError */
export async function loadProcessor(
  pipeline: Parsing & Partial<Pick<PipelineSpec, 'source'>>,
  {
    redactor = redactorOf(pipeline),
    stateKey,
    onEarlyEnd,
  }: { redactor?: Redactor | undefined; stateKey?: Buffer | undefined; onEarlyEnd?: (() => void) | undefined } = {},
): Promise<LineProcessorFactory> {
  const { multiline, parser: given } = pipeline;
  const { rule, ...compiled } = compileParsing(pipeline);
  const parser =
    given?.type === 'module' ? await loadModuleParser(given.path, jsonFields(jsonNestingMax)) : compiled.parser;
  const csv = given?.type === 'csv' ? given : undefined;
  const csvOptions = { columns: csv?.columns?.map(fieldKey), delimiter: csv?.delimiter?.charCodeAt(0) };
  const hasOwnRecordEnds = multiline !== undefined || pipeline.source?.type === 'journald';
  const json = given?.type === 'json' && !hasOwnRecordEnds ? given : undefined;
  const joining = JSON.stringify([
    multiline?.preset,
    multiline?.start,
    (csv ?? json)?.type,
    csv?.columns,
    csv?.delimiter,
  ]);
  const plan: ProcessingPlan = {
    configuration: createHash('sha256').update(joining).digest().readUInt32LE(),
    parser,
    redactor,
    stateKey: stateKey ?? newStateKey(),
    onEarlyEnd,
    time: timePlanOf(pipeline, compiled),
    fragmentBytes: json && jsonFragmentBytes,
    joiner(writer, isContainer) {
      if (csv !== undefined) return new CsvRows(writer, csvOptions, isContainer);
      if (json && parser) return new JsonJoiner(writer, parser, json.recordsField);
      return rule && multiline
        ? new MultilineJoiner(writer, parser, rule, multiline.timeoutMs)
        : new SingleLines(writer, parser);
    },
  };
  return (options) => new SourceProcessor(plan, options);
}

function timePlanOf(pipeline: Parsing, own: ReturnType<TimePlan['inZone']>): TimePlan {
  const { time: given, parser } = pipeline;
  let last = { topicZone: '', compiled: own };
  return {
    given,
    searchesFields: parser?.type !== 'json' && parser?.type !== 'logfmt',
    hasRows: parser?.type === 'csv',
    parsesTime: parser?.type === 'syslog',
    inZone(topicZone) {
      if (topicZone === undefined || given?.zone !== undefined) return own;
      if (topicZone !== last.topicZone) {
        const compiled = compileParsing({ ...pipeline, time: { ...given, zone: topicZone } });
        last = { topicZone, compiled };
      }
      return last.compiled;
    },
  };
}
