import { LogboomError } from '../../../lib/base/errors.js';

export const limits = {
  /** Runs of neighbouring matches in one request. They take about 10 MB in the table. */
  rangesMax: 500_000,
  openMax: 1000,
  /** Of all open requests, at about 32 KB each. */
  chunksMax: 3000,
  finishedMax: 200,
  /** This and the next keep a request within one entry of the table. */
  listedTopicsMax: 50,
  listedFilesMax: 100,
} as const;

export const limitReached = (message: string, max: number): LogboomError =>
  new LogboomError('ERASURE_LIMIT_REACHED', message, { facts: { max } });
