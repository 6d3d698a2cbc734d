/** Weighs the fields of one record, as `StatedLevel` in src/lib/parsers/level.ts does, as far as names decide. */
import { byteAt, isAlphanumeric } from '../base/bytes';
import { KeyRole, levelOfName, noLevel, termAt } from './level-tables';

/** The kernel cannot tell the level, and TypeScript must. */
export const undecided = -1;

@unmanaged
export class StatedLevel {
  /** This is a level, `noLevel` or `undecided`. */
  level: i32;

  /** Adds a field's value. Returns true if no later field can change the result. */
  add(role: i32, start: i32, end: i32): boolean {
    if (role === KeyRole.None || role === KeyRole.Message) return false;
    if (role === KeyRole.Conditional) {
      this.level = undecided;
      return true;
    }
    const name = role === KeyRole.Lesser ? noLevel : levelOfName(start, end);
    const isFinal = role === KeyRole.First && name !== noLevel;
    if (isFinal || this.level <= noLevel) this.level = name === noLevel ? undecided : name;
    return isFinal;
  }
}

/** Whether a key that ends in this word, such as `app_level`, may hold the level when nothing else does. @inline */
export function endsLevelKey(start: i32, end: i32): boolean {
  return end - start > 2 && termAt(start, end).givesHint;
}

/** @inline */
export function startOfLastWord(start: i32, end: i32): i32 {
  while (end > start && isAlphanumeric(byteAt(end - 1))) end--;
  return end;
}
