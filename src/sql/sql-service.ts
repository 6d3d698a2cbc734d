import type { SqlMethods } from '../api/common/sql-methods.js';
import { LogboomError } from '../base/errors.js';
import type { BlockIndex } from '../query/common/blocks.js';
import type { QueryParts } from '../query/common/parts.js';
import type { Sql } from './common/sql.js';

function refuse(): never {
  throw new LogboomError('UNIMPLEMENTED', 'this build has no SQL engine');
}

export class SqlService implements Sql {
  readonly methods: SqlMethods = { execute: refuse, selectRanges: refuse, loadRange: refuse };
  readonly describe: Sql['describe'] = refuse;
  readonly execute: Sql['execute'] = refuse;
  readonly tables: Sql['tables'] = refuse;

  constructor(_parts: QueryParts, _index: BlockIndex) {}

  stop(): void {}
}
