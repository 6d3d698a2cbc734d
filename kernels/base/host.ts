/**
 * The kernels leave names, compression and rare input to src/services/query/segment/write/kernels.ts. A key comes with
 * its kind, its number in the group or -1, and its bytes. A function that writes returns the end of its result.
 */

/** Returns the key's column or 0, and notes the depth at which it occurs. */
export declare function columnOfKey(kind: i32, key: i32, start: i32, end: i32, depth: i32): i32;
/** Returns the hash of the key's name, and gives the objects that it may lie in to the block's index. */
export declare function seedOfKey(kind: i32, key: i32, start: i32, end: i32): u32;
/** Notes that a line has an array or an empty object under the key. */
export declare function noteCompound(kind: i32, key: i32, start: i32, end: i32): void;
/** Notes that a line has an array or several values under the key's name. */
export declare function noteOdd(kind: i32, key: i32, start: i32, end: i32): void;
/** Gives the column up if its entries compress badly. */
export declare function judgeColumn(column: i32): void;
export declare function levelOfLine(start: i32, end: i32, hint: i32): i32;
/** Takes `Bytes` with sized names and values. Returns the stated level, and the hint in the second byte. */
export declare function levelOfFields(fields: i32): i32;
export declare function endOfQuery(lineStart: i32, start: i32, end: i32): i32;
export declare function foldBeyondAscii(start: i32, end: i32): i32;
export declare function unescapeLogfmt(start: i32, end: i32, out: i32): i32;
/** Writes the attributes among some fields in their usual encoding, or throws if they are damaged. */
export declare function rewriteAttributes(start: i32, end: i32, out: i32): i32;
/** Throws, which ends the build. */
export declare function failForMemory(): void;
