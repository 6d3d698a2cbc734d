/** Builds the warnings and errors of `append` about the content of its input. */
import { wentBack } from '../../lib/parsers/common/log-clock.js';
import { parseErrorKey } from '../../lib/base/marks.js';
import { ContentError } from '../../lib/content/content-error.js';
import type { LineReader, LineWarning } from '../../lib/content/line-reader.js';
import type { LineBytes } from '../../collect/tailer/line-times.js';
import { CommandError, UsageError } from '../common/failure.js';
import { encodingNamed } from '../../lib/content/encoding.js';
import { listedMax, type AppendCommandTotals } from './totals.js';

export const longLinePolicies = ['fail', 'skip', 'cut'] as const;
export type LongLinePolicy = (typeof longLinePolicies)[number];

export function parseEncoding(label: string): string {
  const name = encodingNamed(label);
  if (name !== undefined) return name;
  throw new UsageError(
    `--encoding: '${label}' is not a known encoding`,
    'Use a name from the WHATWG Encoding Standard, such as latin1, windows-1251, shift_jis, gbk and utf-16le.',
  );
}

/**
 * Reports a line's problems, and returns false if the line must be skipped.
 *
 * @throws CommandError LINE_TOO_LONG
 */
export function admitLine(
  { warning, oversizeBytes, buffer, start, end }: LineBytes & Pick<LineReader, 'warning' | 'oversizeBytes'>,
  { file, line }: { file: string; line: number },
  lineBytesMax: number,
  { longLines, onNotice }: { longLines: LongLinePolicy; onNotice: (message: string) => void },
  totals: AppendCommandTotals,
): boolean {
  if (warning === 'invalid-encoding') totals.unconvertedLines += 1;
  else if (warning !== undefined) onNotice(warningText(warning, file));
  if (oversizeBytes === 0) return true;
  // The text comes after the NULs, so neither skipping nor cutting would save it.
  const isBehindHole = buffer.subarray(start, end).every((byte) => byte === 0);
  const hole = isBehindHole ? '; it begins with NUL bytes, as copytruncate or a crash can leave them' : '';
  const problem = `line ${line} of ${file} has ${oversizeBytes} bytes, the limit is ${lineBytesMax}${hole}`;
  const document = documentAdvice({ buffer, start, end }, true);
  if (longLines === 'fail')
    throw new CommandError(
      'LINE_TOO_LONG',
      `${problem}; only the lines before it were appended`,
      isBehindHole
        ? "To keep the text after them, pipe the input through: tr -d '\\0'"
        : `Give --long-lines skip or --long-lines cut, or raise limits.recordBytes of the server.${document ? ` It ${document}.` : ''}`,
    );
  onNotice(`${problem}; it was ${longLines === 'cut' ? 'cut' : 'skipped'}`);
  totals[longLines === 'cut' ? 'longLinesCut' : 'longLinesSkipped'] += 1;
  if (totals.longLines.length < listedMax) totals.longLines.push({ file, line, bytes: oversizeBytes });
  return longLines === 'cut';
}

/** Only the first mark is reported at once; the summary counts them all. */
export function countMark(
  mark: AppendCommandTotals['marks'][number],
  totals: AppendCommandTotals,
  onNotice: (message: string) => void,
): void {
  totals.markedLines += 1;
  if (totals.marks.length < listedMax) totals.marks.push(mark);
  // This mark is about lines that have none, so an earlier mark must not hide it.
  const isFirstJump = mark.problem === wentBack && !totals.hasDatesGoneBack;
  totals.hasDatesGoneBack ||= isFirstJump;
  if (totals.markedLines === 1 || isFirstJump)
    onNotice(
      `line ${mark.line} of ${mark.file}: ${mark.problem}. Such lines are stored with the attribute ${parseErrorKey}`,
    );
}

/**
 * Returns advice if this first line begins a JSON document whose events are not its lines. The caller adds the
 * sentence's subject.
 */
export function documentAdvice({ buffer, start, end }: LineBytes, isCut = false): string | undefined {
  const head = buffer.toString('utf8', start, Math.min(end, start + 1024)).trim();
  const list = /^\{\s*"([\w@-]+)"\s*:\s*\[\s*(?:\{|$)/.exec(head)?.[1];
  // A single event that contains such a list has more fields after it.
  if (
    list !== undefined &&
    (isCut || /(?:\]\s*\}|[[{,])\s*$/.test(buffer.toString('latin1', Math.max(start, end - 8), end)))
  )
    return `looks like a list of JSON events; for a record of each, give --records-field ${list}`;
  if (!/^(?:[[{]$|\[\s*\{\s*(?:"|$))/.test(head)) return undefined;
  return 'looks like a JSON document; for a record of each event, give --json-events, or --records-field NAME for a list within it';
}

function warningText(warning: Exclude<LineWarning, 'invalid-encoding'>, source: string): string {
  switch (warning) {
    case 'cr-line-ends':
      return `${source} has a CR within its only line; if that is a line end, convert it with: tr '\\r' '\\n'`;
    case 'utf-16-without-mark':
      return `${source} looks like UTF-16 without a byte order mark; if it is, give --encoding utf-16le or utf-16be`;
  }
}

/**
 * Converts a `ContentError` to a `CommandError`, and returns other errors unchanged.
 *
 * @param lines how many lines of the source were read before it
 */
export function contentFailure(error: unknown, source: string, lines: number): unknown {
  if (!(error instanceof ContentError)) return error;
  const done = lines === 0 ? 'nothing of it was appended' : `it was appended up to line ${lines}`;
  const hints = {
    ARCHIVE_TRUNCATED: 'Is it still being written or copied? With --producer ID, a later run appends only the rest.',
    ARCHIVE_DAMAGED: 'Use an intact copy. Without one, `zcat` or `zstdcat` may recover more of its lines.',
    FORMAT_UNSUPPORTED:
      'Convert it and pipe the text into `logboom append`, or give --binary to take its bytes as they are.',
  };
  return new CommandError(error.code, `${source} ${error.message}; ${done}`, hints[error.code]);
}
