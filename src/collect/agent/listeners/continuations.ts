/**
 * Over TCP, a line feed or a pause can cut a syslog message, and its rest then arrives as a message without a header.
 * The patterns have decided on the beginning by then. So the rest is withheld if they had dropped it, or were within a match.
 */
import { parseSyslog } from '../../../lib/parsers/syslog/parser.js';
import { LogClock } from '../../../lib/parsers/common/log-clock.js';
import { findTimeZone, type TimeZone } from '../../../lib/parsers/time/time-zone.js';
import type { SyslogEntry } from '../../../services/protocols/syslog/format.js';
import type { Redactor } from '../../../server/pipelines/redactor.js';

const peersMax = 1024;
const lessThan = 0x3c;

export class Continuations {
  readonly #redactor: Redactor;
  readonly #onWithheld: (bytes: number) => void;
  readonly #zone = findTimeZone('UTC') as TimeZone;
  /** The senders whose last message was left within a match. They may send its rest over another connection. */
  readonly #interrupted = new Set<string>();

  constructor(redactor: Redactor, onWithheld: (bytes: number) => void) {
    this.#redactor = redactor;
    this.#onWithheld = onWithheld;
  }

  /** Returns a function that says of each message of one connection whether it may be stored. */
  filter(): (entry: SyslogEntry) => boolean {
    /** The piece that a message without a header would continue. Senders that write no headers have none. */
    let previous: SyslogEntry | 'withheld' | undefined;
    return (entry) => {
      const { message, missingBytes, isUnfinished, peer } = entry;
      const hasHeader = this.hasHeader(message);
      const wasInterrupted = !hasHeader && this.#interrupted.delete(peer);
      if (!hasHeader && (wasInterrupted || previous === 'withheld' || (previous && this.#isOpen(previous)))) {
        previous = 'withheld';
        this.#onWithheld(message.length + missingBytes);
      } else if (hasHeader || isUnfinished || previous) previous = { ...entry, message: Buffer.from(message) };
      if (isUnfinished && (previous === 'withheld' || this.#isOpen(entry))) this.#noteInterrupted(peer);
      return previous !== 'withheld';
    };
  }

  #noteInterrupted(peer: string): void {
    const [oldest = ''] = this.#interrupted;
    if (this.#interrupted.add(peer).size > peersMax) this.#interrupted.delete(oldest);
  }

  /** Whether further lines may change what the patterns make of this message. */
  isUndecided(message: Buffer): boolean {
    return this.#redactor.isUndecided(this.#textOf(message), { start: 0, joint: '\n' });
  }

  hasHeader(message: Buffer): boolean {
    if (message[0] === lessThan && /^<\d{1,3}>/.test(message.toString('latin1', 0, 5))) return true;
    return (this.#parse(message)?.header ?? 'none') !== 'none';
  }

  #isOpen({ message, missingBytes, isUnfinished }: SyslogEntry): boolean {
    const text = this.#textOf(message);
    if (missingBytes > 0 || this.#redactor.isDropped(text)) return true;
    // A cut may fall within the header's own fields, which are masked too.
    const continued = isUnfinished ? [text, message] : [Buffer.concat([text, Buffer.from('\n')])];
    return continued.some((bytes) => this.#redactor.partialMatch(bytes).length > 0);
  }

  #textOf(message: Buffer): Buffer {
    const parsed = this.#parse(message);
    return parsed?.priority === undefined ? message : message.subarray(parsed.textStart);
  }

  #parse(message: Buffer): ReturnType<typeof parseSyslog> {
    return parseSyslog(message, { clock: new LogClock(this.#zone, Date.now()) });
  }
}
