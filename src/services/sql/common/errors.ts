import { LogboomError } from '../../../lib/base/errors.js';
import { limitExceeded } from '../../query/for-any-thread.js';

export const sqlNotAllowed = (what: string): LogboomError =>
  new LogboomError('SQL_NOT_ALLOWED', `${what} SQL only reads topics: use SELECT, DESCRIBE, SUMMARIZE or SHOW TABLES.`);

/** @param errorClass one of DuckDB's error classes */
export const invalidStatement = (message: string, errorClass = 'Invalid Input'): LogboomError =>
  new LogboomError('SQL_INVALID', message, { facts: { class: errorClass } });

export const outOfMemory = (memoryBytes: number): LogboomError =>
  limitExceeded(
    'sql.memoryBytes',
    memoryBytes,
    'The statement needs too much memory',
    'Sort, group or join fewer rows, or raise the setting.',
  );
