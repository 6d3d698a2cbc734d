/** Decides which lines belong to a stack trace, one line at a time. */
import { hasAt, indexOfByte, skipBlanks, skipDigits } from './common/fields.js';

/** The line begins a record. */
export const begins = 0;
/** The line belongs to the record, and so do the doubtful lines before it. */
export const continues = 1;
/**
 * The line is doubtful: a blank line, or the second line of a message, belongs to the record only if the trace
 * continues after it.
 */
export const mayContinue = 2;
/** The line belongs to the previous line, but does not show that doubtful lines belong to their record. */
export const follows = 3;
export const verdictMask = 3;

/** Returns a verdict plus the phase for the next line. Phases are multiples of four; outside a trace the phase is 0. */
export type LineRule = (phase: number, bytes: Buffer, start: number, end: number) => number;

const ordinary = 0;
/** The phase after the line that names the exception or the panic, whose message may have more lines. */
const message = 4;
const frames = 8;
/** The phase after a line that may name an exception or a function, or may be an ordinary one. */
const candidate = 12;
/** The phase after the sentence between two chained exceptions. */
const chain = 16;
/** The phase after Java's frames, and within Python frames that are not followed by an exception's name. */
const indented = 20;

const texts = (...list: string[]): Buffer[] => list.map((text) => Buffer.from(text));
const exceptionEndings = texts('Exception', 'Error', 'Throwable');

const javaFrame = texts('at ');
const javaElision = texts('... ');
const javaCause = texts('Caused by: ', 'Suppressed: ', 'Wrapped by: ', '[CIRCULAR REFERENCE');
const javaUncaught = texts('Exception in thread "');

function java(phase: number, bytes: Buffer, start: number, end: number): number {
  const text = skipBlanks(bytes, start, end);
  const isInMessage = phase === message || phase === candidate;
  // java.util.logging ends a trace with a blank line.
  if (text === end) return phase === frames ? continues + indented : mayContinue + phase;
  if (hasAny(bytes, text, end, javaCause)) return continues + message;
  if (text > start) {
    if (phase === frames) return continues + frames;
    const isFrame = hasAny(bytes, text, end, javaFrame) && indexOfByte(bytes, 0x28, text, end) >= 0;
    if (isFrame || (phase !== ordinary && hasAny(bytes, text, end, javaElision))) return continues + frames;
    return isInMessage ? mayContinue + phase : begins;
  }
  if (hasTimestamp(bytes, start, end)) return begins;
  if (hasAny(bytes, start, end, javaUncaught)) return begins + message;
  const nameEnd = endOfExceptionName(bytes, start, end);
  const isQualified = indexOfByte(bytes, 0x2e, start, nameEnd) >= 0 || indexOfByte(bytes, 0x24, start, nameEnd) >= 0;
  const isNamedSo = endsWithAny(bytes, start, nameEnd, exceptionEndings);
  if (isQualified && isNamedSo)
    return (phase === ordinary ? continues : phase === candidate ? follows : begins) + message;
  if (phase === message) return mayContinue + message;
  if (isQualified || isNamedSo) return (phase === ordinary ? mayContinue : begins) + candidate;
  return phase === candidate ? mayContinue + candidate : begins;
}

const pythonTraceback = texts('Traceback (most recent call last):');
const pythonStack = texts('Stack (most recent call last):', '+ Exception Group Traceback (most recent call last):');
const pythonFrame = texts('File "');
const pythonChain = texts(
  'During handling of the above exception, another exception occurred:',
  'The above exception was the direct cause of the following exception:',
);

function python(phase: number, bytes: Buffer, start: number, end: number): number {
  const text = skipBlanks(bytes, start, end);
  if (text === end) return phase === chain ? continues + chain : phase === ordinary ? begins : mayContinue + phase;
  if (hasAny(bytes, start, end, pythonChain)) return continues + chain;
  const opens = phase === ordinary || phase === chain ? continues : phase === candidate ? follows : begins;
  if (hasAny(bytes, start, end, pythonTraceback)) return opens + frames;
  // With `stack_info`, the stack of the call that logs comes after the traceback.
  if (hasAny(bytes, text, end, pythonStack)) return (text === start && phase === message ? follows : opens) + indented;
  if (text > start) {
    if (phase === frames || phase === indented) return continues + phase;
    if (phase === message) return follows + message;
    return hasAny(bytes, text, end, pythonFrame) ? opens + frames : begins;
  }
  if (hasTimestamp(bytes, start, end)) return begins;
  const nameEnd = endOfExceptionName(bytes, start, end);
  if (phase === frames || phase === chain) return nameEnd > start ? continues + message : begins;
  // A cause that was never raised has no traceback.
  if (endsWithAny(bytes, start, nameEnd, exceptionEndings))
    return (phase === ordinary ? mayContinue : begins) + candidate;
  return phase === message ? mayContinue + message : begins;
}

const goCrash = texts('panic: ', 'fatal error: ', 'SIGQUIT: ', 'SIGABRT: ', 'SIGSEGV: ', 'SIGBUS: ', 'SIGILL: ');
const goGoroutine = texts('goroutine ');
const goStack = texts('runtime stack:');
const goCreator = texts('created by ');
const goElision = texts('...');
const goExit = texts('exit status ');
const goRegisterValue = texts('0x');

function go(phase: number, bytes: Buffer, start: number, end: number): number {
  if (start === end) return mayContinue + (phase === candidate ? ordinary : phase);
  const first = bytes[start];
  if (first === 0x09 || first === 0x20) {
    if (phase !== ordinary && isGoLocation(bytes, start, end)) return continues + frames;
    return phase === message ? follows + message : begins;
  }
  if (hasTimestamp(bytes, start, end)) return begins;
  if (hasAny(bytes, start, end, goCrash)) return begins + message;
  const isGoroutine = hasAny(bytes, start, end, goGoroutine) && bytes[end - 1] === 0x3a && bytes[end - 2] === 0x5d;
  if (isGoroutine || hasAny(bytes, start, end, goStack)) return (phase === candidate ? follows : continues) + frames;
  if (phase === message) return mayContinue + message;
  const wordEnd = indexOfByte(bytes, 0x20, start, end);
  if (phase === frames) {
    if (hasAny(bytes, start, end, goElision) || hasAny(bytes, start, end, goExit)) return continues + frames;
    const value = wordEnd < 0 || wordEnd > start + 6 ? end : skipBlanks(bytes, wordEnd, end);
    if (hasAny(bytes, value, end, goRegisterValue)) return continues + frames;
  }
  // A function is written as `main.(*T).run(0x1, 0x2)`, or by loggers as a bare name. The next line confirms it.
  const isFunction = wordEnd < 0 || (bytes[end - 1] === 0x29 && indexOfByte(bytes, 0x28, start, wordEnd) > start);
  if (!isFunction && !hasAny(bytes, start, end, goCreator)) return begins;
  return (phase === candidate ? begins : mayContinue) + candidate;
}

/** Matches a line such as `\t/src/main.go:12 +0x1d`. */
function isGoLocation(bytes: Buffer, start: number, end: number): boolean {
  for (let at = end - 2; at > start; at -= 1) {
    if (bytes[at] !== 0x3a) continue;
    const numberEnd = skipDigits(bytes, at + 1, end);
    return numberEnd > at + 1 && (numberEnd === end || bytes[numberEnd] === 0x20);
  }
  return false;
}

const traceRules = { java, python, go } satisfies Record<string, LineRule>;
export type TracePreset = keyof typeof traceRules;
export const tracePresets = Object.keys(traceRules) as readonly TracePreset[];

/** In a combined phase, each rule has this many bits: its own phase, and `dissents`. */
const ruleBits = 6;
const phaseMask = 28;
/** The rule did not take one of the current doubtful lines for a possible part of its trace. */
const dissents = 32;

/** Returns a rule that joins the traces of any of the presets. */
export function traceRule(presets: readonly TracePreset[]): LineRule {
  const rules = presets.map((preset) => traceRules[preset]);
  if (rules.length === 1) return rules[0] as LineRule;
  return (phases, bytes, start, end) => {
    let verdict = begins;
    // The next phases, for the case that the line begins a record, is doubtful, or belongs to the record.
    let ifBegun = 0;
    let ifDoubtful = 0;
    let ifJoined = 0;
    for (let index = 0, shift = 0; index < rules.length; index += 1, shift += ruleBits) {
      const step = (rules[index] as LineRule)((phases >> shift) & phaseMask, bytes, start, end);
      const own = step & verdictMask;
      const phase = step & phaseMask;
      const dissent = (phases >> shift) & dissents;
      ifBegun |= phase << shift;
      ifDoubtful |= (phase | (own === mayContinue ? dissent : dissents)) << shift;
      // The rule that joins a line owns the trace, and the others start afresh.
      if (own === continues || own === follows) ifJoined |= phase << shift;
      // A rule can confirm only those doubtful lines that it has doubted itself.
      if (own === continues && dissent === 0) verdict = continues;
      else if (own === continues || own === follows) verdict = verdict === continues ? continues : follows;
      else if (own === mayContinue && verdict === begins) verdict = mayContinue;
    }
    return verdict + (verdict === begins ? ifBegun : verdict === mayContinue ? ifDoubtful : ifJoined);
  };
}

function hasAny(bytes: Buffer, at: number, end: number, list: readonly Buffer[]): boolean {
  for (const text of list) if (bytes[at] === text[0] && hasAt(bytes, at, end, text)) return true;
  return false;
}

function endsWithAny(bytes: Buffer, start: number, end: number, list: readonly Buffer[]): boolean {
  for (const text of list) if (end - text.length >= start && hasAt(bytes, end - text.length, end, text)) return true;
  return false;
}

/** Matches `2026-`, `2026/` or `12:`, optionally after a bracket. */
function hasTimestamp(bytes: Buffer, start: number, end: number): boolean {
  const first = bytes[start] === 0x5b ? start + 1 : start;
  const at = skipDigits(bytes, first, end);
  if (at === end) return false;
  return at === first + 4 ? bytes[at] === 0x2d || bytes[at] === 0x2f : at === first + 2 && bytes[at] === 0x3a;
}

/** Marks the bytes that a class name may contain. The name of a local Python class contains `<locals>`. */
const isInName = Uint8Array.from({ length: 256 }, (_, byte) =>
  Number(byte > 0x7f || /[\w.$<>]/.test(String.fromCharCode(byte))),
);

/** Returns the end of the name in `name` or `name: message`, or `start` for any other line. */
function endOfExceptionName(bytes: Buffer, start: number, end: number): number {
  let at = start;
  while (at < end && isInName[bytes[at] as number] === 1) at += 1;
  return at === end || (bytes[at] === 0x3a && (at + 1 === end || bytes[at + 1] === 0x20)) ? at : start;
}
