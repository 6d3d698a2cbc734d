/** `POST /v1/sql`. The process that runs the statement writes the rows; this thread passes their bytes on. */
import * as z from 'zod';
import { isLogboomError, LogboomError, type Reason } from '../../../lib/base/errors.js';
import type { Init } from '../../../lib/proto/codec.js';
import {
  SqlFormat,
  type ExecuteSqlResponse,
  type SqlProgress,
  type SqlValue,
} from '../../../lib/proto/generated/logboom/v1/sql.js';
import type { ListenerParts } from '../common/listener.js';
import { isSet } from './records/read-query.js';
import { errorJson } from './server/errors.js';
import type { Exchange, HttpRoute } from './server/exchange.js';
import { parsedBody, setStalenessHeader, withProtoNames } from './server/json-route.js';
import { badParameter, UrlParameters } from './server/query.js';
import { write } from './server/sending.js';

/** The limit is low because the body is parsed on the thread that runs consensus. */
const bodyBytesMax = 256 * 1024;
/** This much of a response is buffered, so that a statement with a small result gets an HTTP error status if it fails. */
const heldBytesMax = 256 * 1024;

const noticeCharactersMax = 2000;
const lineFeed = 0x0a;
const comma = 0x2c;

const formats = {
  json: { wire: SqlFormat.SQL_FORMAT_JSON, type: 'application/json' },
  jsonl: { wire: SqlFormat.SQL_FORMAT_JSON, type: 'application/x-ndjson' },
  csv: { wire: SqlFormat.SQL_FORMAT_CSV, type: 'text/csv; charset=utf-8; header=present' },
  raw_csv: { wire: SqlFormat.SQL_FORMAT_RAW_CSV, type: 'text/csv; charset=utf-8; header=present' },
} as const;

const jsonRequest = z.strictObject({
  statement: z.string(),
  parameters: z
    .array(z.union([z.null(), z.boolean(), z.number(), z.string()]))
    .max(1000)
    .optional(),
});

type Chunk = Uint8Array | string | { readonly progress: SqlProgress };

export function sqlRoute(parts: ListenerParts): HttpRoute {
  return {
    method: 'POST',
    path: '/v1/sql',
    async handle(exchange) {
      const query = new UrlParameters(exchange.query, ['format', 'allow_partial', 'no_pushdown', 'progress', 'stale']);
      const name = query.text('format') ?? 'json';
      if (!Object.hasOwn(formats, name)) throw badParameter('format', 'must be json, jsonl, csv or raw_csv');
      const format = formats[name as keyof typeof formats];
      const stale = isSet(query, 'stale');
      const allowsPartial = isSet(query, 'allow_partial') || (stale && name === 'json');
      const noPushdown = isSet(query, 'no_pushdown');
      if (allowsPartial && name !== 'json')
        throw badParameter('allow_partial', 'needs format=json, which lists the gaps');
      const progress = isSet(query, 'progress');
      if (progress && name !== 'json') throw badParameter('progress', 'needs format=json');
      const request = {
        ...(await statementOf(exchange)),
        format: format.wire,
        noPushdown,
        progress,
        stale,
        allowPartial: allowsPartial,
      };
      const messages = withHeaders(exchange, parts.api.stream('ExecuteSql', request, exchange.context));
      const checked = allowsPartial ? messages : withoutGaps(messages);
      await send(parts, exchange, format.type, name === 'json' ? asObject(checked) : asLines(checked));
    },
  };
}

/** The body is the statement, or a JSON object: no statement begins with `{`. */
async function statementOf(exchange: Exchange): Promise<{ statement: string; parameters?: Init<SqlValue>[] }> {
  const text = new TextDecoder().decode(await exchange.readBody(bodyBytesMax));
  // The body's memory is released early, because a statement may take long and senders need the budget.
  exchange.release();
  if (!/^\s*\{/.test(text)) return { statement: text };
  const { statement, parameters = [] } = parsedBody(text, jsonRequest);
  return { statement, parameters: parameters.map(valueMessage) };
}

function valueMessage(value: null | boolean | number | string): Init<SqlValue> {
  if (typeof value === 'string') return { text: value };
  if (typeof value !== 'number') return { boolean: value ?? undefined };
  return Number.isSafeInteger(value) ? { integer: String(value) } : { real: value };
}

async function* withHeaders(
  exchange: Exchange,
  messages: AsyncIterable<ExecuteSqlResponse>,
): AsyncGenerator<ExecuteSqlResponse> {
  for await (const message of messages) {
    const { response } = exchange;
    if (!response.headersSent) setStalenessHeader(exchange, message);
    // A header holds printable ASCII only, and clients refuse a long one.
    const notice = message.notices
      .join('; ')
      .slice(0, noticeCharactersMax)
      .replace(/[^ -~]/g, '?');
    if (notice !== '' && !response.headersSent) response.setHeader('x-logboom-notice', notice);
    yield message;
  }
}

async function* withoutGaps(messages: AsyncIterable<ExecuteSqlResponse>): AsyncGenerator<ExecuteSqlResponse> {
  for await (const message of messages) {
    const [gap] = message.gaps;
    if (gap !== undefined) {
      const { topic, shard, reason } = gap;
      const remedy = message.staleness ? 'format=json' : 'allow_partial';
      const text = `the answer lacks records of topic ${topic}, shard ${shard}: ${gap.message}; ${remedy} accepts that`;
      throw new LogboomError(
        reason === 'ARCHIVE_INCOMPLETE' || message.staleness ? (reason as Reason) : 'RECORD_TRIMMED',
        text,
        {
          facts: { topic, shard },
        },
      );
    }
    yield message;
  }
}

async function* asLines(messages: AsyncIterable<ExecuteSqlResponse>): AsyncGenerator<Chunk> {
  for await (const { data } of messages) if (data.length > 0) yield data;
}

/** Yields `{"columns": [...], "rows": [...], "gaps": [...], "stats": {...}}`. */
async function* asObject(messages: AsyncIterable<ExecuteSqlResponse>): AsyncGenerator<Chunk> {
  let isFirst = true;
  let hasRows = false;
  for await (const { columns, notices, data, done, gaps, stats, staleness, progress } of messages) {
    if (progress !== undefined) {
      yield { progress };
      continue;
    }
    if (isFirst) yield `${JSON.stringify({ columns, ...(notices.length > 0 && { notices }) }).slice(0, -1)},"rows":[`;
    isFirst = false;
    if (data.length > 0) {
      // JSON has line feeds only between rows.
      const rows = Buffer.from(data.subarray(0, -1));
      for (let at = rows.indexOf(lineFeed); at >= 0; at = rows.indexOf(lineFeed, at)) rows[at] = comma;
      if (hasRows) yield ',';
      hasRows = true;
      yield rows;
    }
    if (done) yield `],${JSON.stringify(withProtoNames({ gaps, stats, staleness })).slice(1)}\n`;
  }
}

async function send(
  { configuration, environment }: ListenerParts,
  exchange: Exchange,
  type: string,
  chunks: AsyncIterable<Chunk>,
): Promise<void> {
  const { response } = exchange;
  /** Without a timeout, a caller that stops reading would hold a slot that other statements need. */
  const inTime = async (writing: Promise<unknown>): Promise<void> => {
    const timer = environment.clock.setTimer(configuration.read.sendTimeoutMs, () => response.destroy());
    await writing.finally(() => timer.cancel());
  };
  const sendNow = (part: Uint8Array): Promise<void> => {
    if (!response.headersSent) response.writeHead(200, { 'content-type': type });
    return inTime(write(exchange, part));
  };
  const held: Uint8Array[] = [];
  let bytes = 0;
  try {
    for await (const chunk of chunks) {
      if (typeof chunk === 'object' && 'progress' in chunk) {
        // Lines of progress end where the result begins.
        if (bytes <= heldBytesMax) await sendNow(Buffer.from(`${JSON.stringify(withProtoNames(chunk))}\n`));
        continue;
      }
      held.push(typeof chunk === 'string' ? Buffer.from(chunk) : chunk);
      bytes += chunk.length;
      if (bytes > heldBytesMax) for (const part of held.splice(0)) await sendNow(part);
    }
  } catch (error) {
    // The server then aborts the response, so that no program mistakes it for a complete one. This line gives a person
    // the reason.
    if (response.headersSent && isLogboomError(error) && !exchange.signal.aborted) {
      const line = `${JSON.stringify(errorJson(error, error.retryable))}\n`;
      // After nothing but progress, the error takes the place of the result.
      if (bytes <= heldBytesMax) return void response.end(line);
      await inTime(new Promise((resolve) => response.once('close', resolve).write(`\n${line}`, resolve)));
    }
    throw error;
  }
  if (response.headersSent) response.end(Buffer.concat(held));
  else exchange.send(200, { type, content: Buffer.concat(held) });
}
