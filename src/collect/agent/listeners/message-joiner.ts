/**
 * A sender that ends its messages with line feeds cannot show where one of several lines ends. If a mask or drop has begun
 * to match at the end of a message, the lines without a header that follow are joined to it, so that the patterns see them all.
 */
import type { Timer } from '../../../lib/base/ports/clock.js';
import { nodeClock } from '../../../lib/platform/node-clock.js';
import type { SyslogEntry } from '../../../services/protocols/syslog/format.js';
import type { ConnectionFilter } from '../../../services/protocols/syslog/syslog-listener.js';
import type { Continuations } from './continuations.js';

/** The wait is shorter than a file's, because a crash loses the message. */
const restMs = 10_000;
const lineFeed = Buffer.from('\n');

export class MessageJoiner implements ConnectionFilter {
  readonly #continuations: Continuations;
  readonly #bytesMax: number;
  readonly #store: (entry: SyslogEntry) => void;
  /** Partial matching is slow, so a message is held untested until the next one shows whether that is needed. */
  #held: { readonly peer: string; readonly parts: Buffer[]; bytes: number } | undefined;
  /** This is set while the held message is known to wait for its rest. */
  #timer: Timer | undefined;

  constructor(continuations: Continuations, bytesMax: number, store: (entry: SyslogEntry) => void) {
    const admits = continuations.filter();
    this.#continuations = continuations;
    this.#bytesMax = bytesMax;
    this.#store = (entry) => {
      if (admits(entry)) store(entry);
    };
  }

  push(entry: SyslogEntry, wasCounted: boolean): void {
    const { message, missingBytes, isUnfinished = false, peer } = entry;
    const hasHeader = this.#continuations.hasHeader(message);
    if (!hasHeader) this.idle();
    const held = this.#held;
    if (held && !hasHeader && missingBytes === 0 && held.bytes + 1 + message.length <= this.#bytesMax) {
      held.parts.push(lineFeed, Buffer.from(message));
      held.bytes += 1 + message.length;
      if (isUnfinished) this.#release(true);
      return;
    }
    this.end(!hasHeader);
    if (!hasHeader || wasCounted || isUnfinished || missingBytes > 0) this.#store(entry);
    else this.#held = { peer, parts: [Buffer.from(message)], bytes: message.length };
  }

  idle(): void {
    if (this.#timer !== undefined) return;
    if (this.#isUndecided()) this.#timer = nodeClock.setTimer(restMs, () => this.end(true));
    else this.#release(false);
  }

  end(wasCut: boolean): void {
    this.#release(wasCut && this.#isUndecided());
  }

  #isUndecided(): boolean {
    return this.#held !== undefined && this.#continuations.isUndecided(Buffer.concat(this.#held.parts));
  }

  /** @param isUnfinished makes the masks hide a partial match */
  #release(isUnfinished: boolean): void {
    const held = this.#held;
    this.#timer?.cancel();
    this.#held = this.#timer = undefined;
    if (held) this.#store({ message: Buffer.concat(held.parts), missingBytes: 0, isUnfinished, peer: held.peer });
  }
}
