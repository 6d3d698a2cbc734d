import { createHash } from 'node:crypto';
import { fieldKey } from '../../../lib/parsers/fields.js';
import { jsonFields } from '../../../lib/parsers/json-fields.js';
import { compileParsing, jsonNestingMax } from '../../../server/pipelines/check-parsing.js';
import type { CompiledTime, Parsing } from '../../../server/pipelines/check-parsing.js';
import type { LineProcessorFactory } from '../common/line-processor.js';
import { CsvRows } from './csv-rows.js';
import { SingleLines } from './joiner.js';
import { loadModuleParser } from './module-parser.js';
import { Multiline } from './multiline.js';
import { Processor } from './processor.js';
import type { Plan } from './processor.js';
import type { TimeFinder } from './record-writer.js';

const shownTimeLengthMax = 60;

/** @throws FieldError */
export async function loadProcessor(pipeline: Parsing): Promise<LineProcessorFactory> {
  const { multiline, parser: given } = pipeline;
  const { rule, time, ...compiled } = compileParsing(pipeline);
  const parser =
    given?.type === 'module' ? await loadModuleParser(given.path, jsonFields(jsonNestingMax)) : compiled.parser;
  const csv = given?.type === 'csv' ? given : undefined;
  const csvOptions = { columns: csv?.columns?.map(fieldKey), delimiter: csv?.delimiter?.charCodeAt(0) };
  const joining = JSON.stringify([multiline?.preset, multiline?.start, csv?.type, csv?.columns, csv?.delimiter]);
  const plan: Plan = {
    configuration: createHash('sha256').update(joining).digest().readUInt32LE(),
    parser,
    findTime: time && timeFinder(time),
    joiner(writer, isContainer) {
      if (csv !== undefined) return new CsvRows(writer, csvOptions, isContainer);
      return rule && multiline
        ? new Multiline(writer, parser, rule, multiline.timeoutMs)
        : new SingleLines(writer, parser);
    },
  };
  return (options) => new Processor(plan, options);
}

function timeFinder({ field, read }: CompiledTime): TimeFinder {
  const missing = `there is no field "${field}" for the time`;
  return (fields) => {
    const index = fields.indexOf(field);
    if (index < 0) return missing;
    return (
      read(fields.buffers[index] as Buffer, fields.starts[index] as number, fields.ends[index] as number) ??
      `the field "${field}" is not a time in the expected layout: ${JSON.stringify(fields.text(index).slice(0, shownTimeLengthMax))}`
    );
  };
}
