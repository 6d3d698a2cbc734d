import { LogboomError } from '../../../lib/base/errors.js';

export const limits = {
  /** The number of ranges of adjacent matches in one request. That many take about 10 MB in the table. */
  rangesMax: 500_000,
  openMax: 1000,
  /** The number of chunks of all open erasures. A chunk has about 32 KB. */
  chunksMax: 3000,
  finishedMax: 200,
  /** The limits on listed topics and files keep an erasure within one entry of the table. */
  listedTopicsMax: 50,
  listedFilesMax: 100,
  listedRemainsMax: 8,
  /** The count of other records with the query's text stops here. */
  othersMax: 1000,
} as const;

export const limitReached = (message: string, max: number): LogboomError =>
  new LogboomError('ERASURE_LIMIT_REACHED', message, { facts: { max } });
