/** Encodes the server's messages. The rows of queries come encoded from the query's process. */
import { isBinaryAt, type Formats } from './frontend.js';
import type { PostgresType } from '../../../sql/postgres/types.js';
import type { PostgresError } from './sql-state.js';

export interface ResultField {
  readonly name: string;
  readonly type: PostgresType;
}

/** The session is idle (I), in a transaction (T), or in a failed transaction (E). */
export type TransactionStatus = 'I' | 'T' | 'E';

function integer(value: number, bytes: 2 | 4): Buffer {
  const buffer = Buffer.allocUnsafe(4);
  buffer.writeInt32BE(value);
  return buffer.subarray(4 - bytes);
}

const int16 = (value: number): Buffer => integer(value, 2);
const int32 = (value: number): Buffer => integer(value, 4);
/** A zero byte would end the field early, and the rest would pass for other fields. */
const string = (text: string): Buffer => Buffer.from(`${text.replaceAll('\0', '\uFFFD')}\0`);

function message(type: string, fields: readonly Buffer[] = []): Buffer {
  const body = Buffer.concat(fields);
  return Buffer.concat([Buffer.from(type), int32(4 + body.length), body]);
}

export const passwordRequest = message('R', [int32(3)]);
export const authenticationOk = message('R', [int32(0)]);
export const parseComplete = message('1');
export const bindComplete = message('2');
export const closeComplete = message('3');
export const portalSuspended = message('s');
export const emptyQuery = message('I');

export const copyDone = message('c');

export const copyData = (bytes: Buffer): Buffer => message('d', [bytes]);
export const copyOutResponse = (isBinary: boolean, columns: number): Buffer =>
  message('H', [
    Buffer.of(Number(isBinary)),
    int16(columns),
    ...Array.from({ length: columns }, () => int16(Number(isBinary))),
  ]);
export const backendKey = (id: number, secret: number): Buffer => message('K', [int32(id), int32(secret)]);
export const parameterStatus = (name: string, value: string): Buffer => message('S', [string(name), string(value)]);
export const readyForQuery = (status: TransactionStatus): Buffer => message('Z', [Buffer.from(status)]);
export const commandComplete = (tag: string): Buffer => message('C', [string(tag)]);

/** Tells a client of a later version to use 3.0, without these options of the protocol. */
export const negotiateVersion = (options: readonly string[]): Buffer =>
  message('v', [int32(3 << 16), int32(options.length), ...options.map(string)]);

export const parameterDescription = (oids: readonly number[]): Buffer =>
  message('t', [int16(oids.length), ...oids.map(int32)]);

/** Returns NoData for a statement without a result. */
export function rowDescription(fields: readonly ResultField[] | undefined, formats: Formats): Buffer {
  if (fields === undefined) return message('n');
  const described = fields.flatMap(({ name, type }, index) => [
    string(name),
    // Neither the table nor the column in it is known.
    Buffer.alloc(6),
    int32(type.oid),
    int16(type.bytes),
    int32(-1),
    int16(Number(isBinaryAt(formats, index))),
  ]);
  return message('T', [int16(fields.length), ...described]);
}

export function textRow(values: readonly string[]): Buffer {
  const fields = values.map((value) => Buffer.from(value)).flatMap((bytes) => [int32(bytes.length), bytes]);
  return message('D', [int16(values.length), ...fields]);
}

export function report(
  severity: 'WARNING' | 'ERROR' | 'FATAL',
  { state, message: text, reason }: PostgresError,
): Buffer {
  const fields = [`S${severity}`, `V${severity}`, `C${state}`, `M${text}`, ...(reason ? [`D${reason}`] : []), ''];
  return message(severity === 'WARNING' ? 'N' : 'E', fields.map(string));
}
