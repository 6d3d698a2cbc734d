/** The result of one query, taken some rows at a time. */
import { linkAbort, orAborted } from '../../../lib/async/abort.js';
import { gapText } from '../../../lib/base/shards.js';
import { typeOfDuckdb } from '../../sql/postgres/types.js';
import { report, type ResultField } from './wire/backend.js';
import { PostgresError, SqlState } from './wire/sql-state.js';
import type { StatementDescription, SqlEvent } from '../../sql/common/sql.js';
import type { Channel } from './wire/channel.js';
import type { Formats } from './wire/frontend.js';

export const resultFieldsOf = ({ columns }: Pick<StatementDescription, 'columns'>): ResultField[] =>
  columns.map(({ name, type }) => ({ name, type: typeOfDuckdb(type) }));

type State = 'new' | 'running' | 'over';

export class ResultRows {
  readonly formats: Formats;
  readonly #allowsPartial: boolean;
  readonly #ended = new AbortController();
  readonly #events: AsyncGenerator<SqlEvent, void, void>;
  #fields: readonly ResultField[] | undefined;
  /** The buffer holds whole DataRow or CopyData messages. */
  #unsent: Buffer = Buffer.alloc(0);
  #notices: string[] = [];
  #state: State = 'new';

  constructor(
    formats: Formats,
    allowsPartial: boolean,
    start: (signal: AbortSignal) => AsyncGenerator<SqlEvent, void, void>,
  ) {
    this.formats = formats;
    this.#allowsPartial = allowsPartial;
    this.#events = start(this.#ended.signal);
  }

  /** A running query holds a slot of `sql.concurrent`, or waits for one. */
  get state(): State {
    return this.#state;
  }

  /** Starts the query, if it has not started. */
  async fields(signal: AbortSignal): Promise<readonly ResultField[]> {
    if (this.#state === 'new') {
      this.#state = 'running';
      const event = await this.#until(signal, () => this.#next());
      if (event?.type === 'columns') {
        this.#fields = resultFieldsOf(event);
        this.#notices = [...(event.notices ?? [])];
      }
    }
    this.#ended.signal.throwIfAborted();
    return this.#fields ?? [];
  }

  /**
   * Sends at most `rowsMax` rows, or skips them. Returns their number; fewer than `rowsMax` means that the result has
   * ended.
   */
  async send(channel: Channel, rowsMax: number, isSkipped: boolean, signal: AbortSignal): Promise<number> {
    await this.fields(signal);
    for (const notice of this.#notices.splice(0))
      channel.send(report('WARNING', new PostgresError(SqlState.warning, notice)));
    return this.#until(signal, async () => {
      let count = 0;
      while (count < rowsMax && this.#state === 'running') {
        if (this.#unsent.length === 0) this.#take(await this.#next(), channel);
        let end = 0;
        for (; end < this.#unsent.length && count < rowsMax; count++) end += 1 + this.#unsent.readUInt32BE(end + 1);
        if (!isSkipped) channel.send(this.#unsent.subarray(0, end));
        this.#unsent = this.#unsent.subarray(end);
        await channel.flushIfFull();
      }
      return count;
    });
  }

  close(cause: unknown = new PostgresError(SqlState.unknownCursor, 'the portal is closed')): void {
    this.#state = 'over';
    this.#ended.abort(cause);
    // An error is ignored, because no caller is left to receive it.
    this.#events.return().catch(() => {});
  }

  #take(event: SqlEvent | undefined, channel: Channel): void {
    if (event === undefined) this.#state = 'over';
    if (event?.type === 'rows') this.#unsent = event.bytes;
    if (event?.type !== 'done') return;
    for (const gap of event.gaps) {
      const { reason } = gap;
      const problem = `the result is incomplete: ${gapText(gap)}`;
      // A gap is an error by default, because most drivers show no warnings.
      if (!this.#allowsPartial)
        throw new PostgresError(SqlState.wrongState, `${problem} SET allow_partial = on accepts that.`, reason);
      channel.send(report('WARNING', new PostgresError(SqlState.warning, problem, reason)));
    }
  }

  async #next(): Promise<SqlEvent | undefined> {
    const next = await orAborted(this.#events.next(), this.#ended.signal);
    return next.done ? undefined : next.value;
  }

  /** A failure is kept, so that a later fetch cannot take it for the end of the rows. */
  async #until<Value>(signal: AbortSignal, work: () => Promise<Value>): Promise<Value> {
    const unlink = linkAbort(this.#ended, signal);
    try {
      return await work();
    } catch (error) {
      this.close(error);
      throw error;
    } finally {
      unlink();
    }
  }
}
