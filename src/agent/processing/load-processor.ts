import { checkParsing } from '../../pipelines/check-parsing.js';
import type { Parsing } from '../../pipelines/check-parsing.js';
import type { LineProcessorFactory } from '../common/line-processor.js';
import { SingleLines } from './joiner.js';
import { Processor } from './processor.js';
import type { Plan } from './processor.js';

/** @throws LogboomError INVALID_ARGUMENT */
export async function loadProcessor(pipeline: Parsing): Promise<LineProcessorFactory> {
  checkParsing(pipeline);
  const plan: Plan = {
    configuration: 0,
    parser: undefined,
    findTime: undefined,
    joiner: (writer) => new SingleLines(writer, undefined),
  };
  return (options) => new Processor(plan, options);
}
