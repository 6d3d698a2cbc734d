/** Finds where a message begins when its sender puts nothing between messages, as winston-syslog does over TCP. */

const headerPattern =
  /^<(\d{1,3})>(?:(?:1 -|(?:1 )?\d{4}-\d\d-\d\dT[^ ]{8,30}|[A-Z][a-z]{2} [ \d]?\d (?:\d{4} )?\d\d:\d\d:[^ ]{2,13}) ([^ <]{1,64}))?/;
/** The maximum length of a match of `headerPattern`. */
export const headerBytesMax = 128;

export interface Header {
  readonly facility: number;
  /** The word after the time, or undefined if the header has only a priority. */
  readonly host: string | undefined;
}

export function syslogHeaderAt(text: string, at: number): Header | undefined {
  const match = headerPattern.exec(text.slice(at, at + headerBytesMax));
  return match === null ? undefined : { facility: Number(match[1]) >> 3, host: match[2] };
}

/**
 * Returns the start of the message after the one with the header `own`, within `[from, to)`, or -1 if there is none. A
 * message may quote another, so a header after a space or an opening mark counts only if it names the same host.
 */
export function findNextMessage(text: string, from: number, to: number, own: Header): number {
  for (let at = text.indexOf('<', from); at >= 0 && at < to; at = text.indexOf('<', at + 1)) {
    const header = syslogHeaderAt(text, at);
    if (header === undefined) continue;
    const before = text.charAt(at - 1);
    const isNext =
      header.host === undefined
        ? own.host === undefined && header.facility === own.facility && before !== ' '
        : header.host === own.host || !/[ \t"'`=:([]/.test(before);
    if (isNext) return at;
  }
  return -1;
}

/** Returns the start of each message before `to`, except for the message that begins the text. */
export function findMessageStarts(text: string, to: number): number[] {
  const starts: number[] = [];
  for (let at = 0, own; (own = syslogHeaderAt(text, at)) !== undefined; starts.push(at)) {
    at = findNextMessage(text, at + 1, to, own);
    if (at < 0) break;
  }
  return starts;
}
