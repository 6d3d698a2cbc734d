/** Fluentd also takes its messages as JSON: `[tag, time, record]` and `[tag, [[time, record], ...]]`, with optional options. */
import { JsonScanner, skippedNestingMax } from '../../../../lib/parsers/common/json-scanner.js';
import { jsonProblemOf } from '../common/documents.js';
import type { EntryWriter } from './entry-writer.js';

interface JsonMessage {
  readonly tag: string;
  /** Each event has three numbers: its time in seconds, and the start and end of its record. */
  readonly events: number[];
  readonly chunk: string | undefined;
}

const notAMessage = 'expected a message of Fluent Forward: a tag and its events';

/** Returns the responses that the messages ask for, in Latin-1. */
export function writeJsonMessages(body: Buffer, ends: readonly number[], entries: EntryWriter): string {
  const scanner = new JsonScanner(skippedNestingMax);
  let acks = '';
  for (const [place, end] of ends.entries()) {
    const start = ends[place - 1] ?? 0;
    let message: JsonMessage | string;
    try {
      scanner.reset(body, start, end);
      message = readMessage(scanner) ?? notAMessage;
    } catch (error) {
      message = jsonProblemOf(error, start);
    }
    entries.setTag(typeof message === 'string' ? undefined : Buffer.from(message.tag));
    if (typeof message === 'string') {
      entries.keepText(body.subarray(start, end), message);
      continue;
    }
    const { events, chunk } = message;
    for (let at = 0; at < events.length; at += 3)
      entries.writeJson(events[at] as number, body.subarray(events[at + 1], events[at + 2]));
    if (chunk !== undefined) acks += Buffer.from(JSON.stringify({ ack: chunk })).toString('latin1');
  }
  return acks;
}

/** @throws JsonError */
function readMessage(scanner: JsonScanner): JsonMessage | undefined {
  scanner.enterArray();
  if (!scanner.nextItem() || scanner.readValue() !== 'string') return undefined;
  const tag = scanner.text();
  const events: number[] = [];
  const readEvent = (): boolean => {
    const kind = scanner.readValue();
    const seconds = kind === 'number' ? Number(scanner.text()) : kind === 'null' ? 0 : NaN;
    if (!scanner.nextItem() || scanner.readValue() !== 'object') return false;
    events.push(seconds, scanner.start, scanner.end);
    return true;
  };
  if (!scanner.nextItem()) return undefined;
  if (scanner.peek() !== 'array') {
    if (!readEvent()) return undefined;
  } else {
    for (scanner.enterArray(); scanner.nextItem();) {
      scanner.enterArray();
      if (!scanner.nextItem() || !readEvent() || scanner.nextItem()) return undefined;
    }
  }
  let chunk: string | undefined;
  if (scanner.nextItem() && scanner.peek() === 'object') {
    for (scanner.enterObject(); scanner.nextKey();) {
      const key = scanner.text();
      if (scanner.readValue() === 'string' && key === 'chunk') chunk = scanner.text();
    }
  }
  return { tag, events, chunk };
}
