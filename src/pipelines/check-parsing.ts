import { LogboomError } from '../base/errors.js';
import type { Pipeline } from './pipeline.js';

/** The part of a pipeline that says how lines become records. */
export type Parsing = Pick<Pipeline, 'multiline' | 'parser' | 'time'>;

/** Never loads a module. @throws LogboomError INVALID_ARGUMENT, whose message begins with the setting */
export function checkParsing({ parser, time }: Parsing): void {
  if (time !== undefined && parser === undefined)
    throw new LogboomError('INVALID_ARGUMENT', 'time: a line has no fields without a parser; add one.');
}
