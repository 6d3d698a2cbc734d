/** Puts SQL together, for SqlService of the API and for listeners in this process. */
import { LocalCall, pulled } from '../../server/api/index.js';
import type { CallContext, RequestContext, ServiceMethods } from '../../server/api/index.js';
import { Semaphore } from '../../lib/async/semaphore.js';
import { assert } from '../../lib/base/assert.js';
import { SqlFormat, type ExecuteSqlRequest, type SqlValue } from '../../lib/proto/generated/logboom/v1/sql.js';
import { invalidField, isInRepository, loadBytes, type Peers, type SearchIndex } from '../query/for-services.js';
import type {
  StatementDescription,
  RowEncoding,
  Execution,
  Parameter,
  SqlEngine,
  SqlEvent,
  Statement,
} from './common/sql.js';
import { LocalShards } from './feed/local-shards.js';
import type { TableParts } from './feed/tables.js';
import { Statements } from './statements.js';

const encodings: Readonly<Partial<Record<number, RowEncoding>>> = {
  [SqlFormat.SQL_FORMAT_ROWS]: { kind: 'rows' },
  [SqlFormat.SQL_FORMAT_JSON]: { kind: 'json' },
  [SqlFormat.SQL_FORMAT_CSV]: { kind: 'csv', isSpreadsheetSafe: true },
  [SqlFormat.SQL_FORMAT_RAW_CSV]: { kind: 'csv', isSpreadsheetSafe: false },
};

/** A node aggregates this many shards for others at a time, because each call holds some megabytes. */
const aggregationsMax = 8;

export class SqlService implements SqlEngine {
  readonly methods: ServiceMethods<'SqlService'>;
  readonly #parts: TableParts;
  readonly #statements: Statements;

  constructor(parts: TableParts, index: SearchIndex, peers: Peers) {
    const local = new LocalShards(parts, index, peers);
    const aggregations = new Semaphore(aggregationsMax);
    this.#parts = parts;
    this.#statements = new Statements(parts, local);
    this.methods = {
      executeSql: async (request, sink, context) => {
        const execution = executionOf(request);
        await this.#statements.run({ type: 'execute', ...execution }, context, (event) => {
          if (event.type === 'columns')
            return sink.write({ columns: event.columns, notices: event.notices, done: false });
          if (event.type === 'progress') return sink.write({ progress: event.progress, done: false });
          if (event.type === 'done') return sink.write({ done: true, stats: event.stats, gaps: event.gaps });
          return sink.write(execution.encoding.kind === 'rows' ? event.bytes : { data: event.bytes, done: false });
        });
      },
      selectShardRanges: async (request, context) => {
        const { signal, onFinished } = context;
        if (request.aggregation === undefined) return local.select(request, signal);
        const release = await aggregations.acquire(1, signal);
        return local.aggregate(request, context).finally(() => onFinished(release));
      },
      loadShardRange: async (request, { signal, onFinished }) => {
        const { readBudget, remoteReadBudget } = parts.services;
        const budget = isInRepository(parts, request.stream, request.fromSeq) ? remoteReadBudget : readBudget;
        const release = await budget.acquire(loadBytes, signal);
        return local.load(request, signal).finally(() => onFinished(release));
      },
    };
  }

  describe(statement: Statement, request: RequestContext): Promise<StatementDescription> {
    return this.#call(request, async (context) => {
      const outcome = await this.#statements.run({ ...statement, type: 'describe' }, context, () => Promise.resolve());
      assert(outcome.type === 'described', () => `a statement was ${outcome.type}, not described`);
      return outcome.description;
    });
  }

  async *execute(execution: Execution, request: RequestContext): AsyncGenerator<SqlEvent, void, void> {
    const call = new LocalCall(this.#parts.environment.clock, request);
    try {
      yield* pulled<SqlEvent>((write) =>
        this.#parts.services.calls.run('ExecuteSql', call, (context) =>
          this.#statements.run(
            { ...execution, type: 'execute' },
            context,
            (event) => new Promise((resolve) => write(event, resolve)),
          ),
        ),
      );
    } finally {
      call.end();
    }
  }

  stop(): Promise<void> {
    return this.#statements.stop();
  }

  #call<Result>(request: RequestContext, work: (context: CallContext) => Promise<Result>): Promise<Result> {
    const call = new LocalCall(this.#parts.environment.clock, request);
    return this.#parts.services.calls.run('ExecuteSql', call, work).finally(call.end);
  }
}

function executionOf(request: ExecuteSqlRequest): Execution {
  const { statement, parameters, format, noPushdown, allowPartial, progress } = request;
  const encoding = encodings[format];
  if (encoding === undefined) throw invalidField('format', 'is not a format that this node knows');
  return { text: statement, parameters: parameters.map(parameterOf), encoding, noPushdown, allowPartial, progress };
}

function parameterOf({ boolean, integer, real, text, blob, json }: SqlValue): Parameter {
  if (boolean !== undefined) return { value: String(boolean), type: 'BOOLEAN' };
  // A small integer is an INTEGER, as a literal would be, because functions that take an INTEGER refuse a BIGINT.
  if (integer !== undefined)
    return { value: integer, type: Math.abs(Number(integer)) < 2 ** 31 ? 'INTEGER' : 'BIGINT' };
  if (real !== undefined) return { value: String(real), type: 'DOUBLE' };
  if (json !== undefined) return { value: json, type: 'JSON' };
  return { value: text ?? blob ?? null };
}
