/** Some writers fill a file with NULs and then overwrite them. Its content ends where that padding begins. */

type Read = (offset: number, length: number) => Promise<Buffer>;

const blockBytes = 256 * 1024;
const nuls = Buffer.alloc(blockBytes);

/** The length of `bytes` without the NULs at their end. */
export function lengthWithoutNuls(bytes: Buffer): number {
  if (bytes.at(-1) === 0 && bytes.equals(nuls.subarray(0, bytes.length))) return 0;
  return bytes.findLastIndex((byte) => byte !== 0) + 1;
}

/**
 * Returns the offset after the last byte that is not NUL.
 *
 * @param formerEnd the previous result, if the file was padded then. The search resumes there, because padding can be
 *   long.
 */
export async function contentEnd(read: Read, fileBytes: number, formerEnd: number | undefined): Promise<number> {
  if (fileBytes === 0 || (await read(fileBytes - 1, 1))[0] !== 0) return fileBytes;
  let end = 0;
  if (formerEnd !== undefined)
    for (let at = Math.max(0, formerEnd - 2); at < fileBytes; at += blockBytes) {
      const length = lengthWithoutNuls(await read(at, Math.min(blockBytes, fileBytes - at)));
      if (length === 0) break;
      end = at + length;
    }
  for (let to = fileBytes, step = 64; end === 0 && to > 0; to -= step, step = blockBytes) {
    const from = Math.max(0, to - step);
    const length = lengthWithoutNuls(await read(from, to - from));
    if (length > 0) end = from + length;
  }
  return end;
}
