/**
 * Makes the copy of an unfinished line that may lie on a disk. After a crash such a line is stored as it is, so the copy needs no
 * more than what the rules would leave of it then. Only the parts in memory are joined with the rest.
 */
import { EntryWriter } from './entry-writer.js';
import { Kind, PackReader } from './message-pack.js';
import { mapHead, packed, packedMessage, packedNil } from './packing.js';
import type { RecordWriter } from '../../../ingest/record-writer.js';
import type { PreviewedRecord } from '../../../ingest/rules.js';
import type { JoinedLine } from './line-parts.js';

/** Returns a message of Fluent Forward, or undefined if no rules apply. A dropped line gives a heartbeat. */
export function maskedCopyOf(line: JoinedLine, out: RecordWriter): Uint8Array | undefined {
  let message = [packedNil];
  const preview = out.preview((record) => (message = messageOf(record, timeOf(line))));
  if (preview === undefined) return undefined;
  new EntryWriter(preview).writeLine(line);
  // A Buffer would be sent to the main thread with its whole slab of Node's pool.
  return new Uint8Array(Buffer.concat(message));
}

/** The names of the fields decide again which of them are labels, and `message` is the first choice for the value. */
function messageOf({ value, fields }: PreviewedRecord, time: Buffer): Buffer[] {
  const tag = fields.find(([name]) => name === 'tag');
  const others = fields.filter((field) => field !== tag);
  const members = [...others.flat(), 'message', value].flatMap(packed);
  return packedMessage(tag?.[1] ?? '', [time, mapHead(others.length + 1), ...members]);
}

/** Returns the time without its metadata, which are among the record's fields. */
function timeOf({ pair }: JoinedLine): Buffer {
  const reader = new PackReader(pair);
  if (reader.peek() === Kind.array) reader.next();
  const start = reader.position;
  const kind = reader.next();
  return kind === Kind.number || (kind === Kind.extension && reader.isEventTime)
    ? pair.subarray(start, reader.position)
    : packedNil;
}
