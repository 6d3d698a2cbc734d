import { type Disk, type DiskFile, isDiskError } from '../../../lib/base/ports/disk.js';
import type { Crc32 } from '../../../lib/base/ports/environment.js';
import {
  declaredHeaderBytes,
  decodeHeader,
  endOf,
  type Extent,
  fixedHeaderBytes,
  joinExtents,
  extentPosition,
} from './blob-format.js';

/**
 * One open blob file. The header and the values are read through one descriptor, so a compaction can safely replace the
 * file meanwhile.
 */
export class BlobReader {
  readonly #file: DiskFile;
  readonly #kept: readonly Extent[];

  private constructor(file: DiskFile, kept: readonly Extent[]) {
    this.#file = file;
    this.#kept = kept;
  }

  /**
   * @returns undefined when the file is missing, or its header is corrupt
   * @throws DiskError
   */
  static async with<Result>(
    { disk, crc32 }: { readonly disk: Disk; readonly crc32: Crc32 },
    path: string,
    use: (reader: BlobReader) => Promise<Result>,
  ): Promise<Result | undefined> {
    const file = await disk.open(path, 'read').catch((error: unknown) => {
      if (!isDiskError(error, 'ENOENT')) throw error;
    });
    if (file === undefined) return undefined;
    try {
      let header = Buffer.alloc(fixedHeaderBytes);
      await file.read(header, 0);
      if (declaredHeaderBytes(header) > header.length) {
        header = Buffer.alloc(declaredHeaderBytes(header));
        await file.read(header, 0);
      }
      const kept = decodeHeader(crc32, header);
      return kept && (await use(new BlobReader(file, kept)));
    } finally {
      await file.close();
    }
  }

  /** Returns the extents that are fully present in a file of this size. */
  present(extents: readonly Extent[], fileBytes: number): Extent[] {
    return extents.filter((extent) => (extentPosition(this.#kept, extent) ?? fileBytes) + extent.bytes <= fileBytes);
  }

  /** Adjacent extents are read in one call. Returns undefined for each extent that the file does not have. */
  async read(extents: readonly Extent[]): Promise<(Uint8Array | undefined)[]> {
    const runs: (Extent & { readonly content: Buffer })[] = [];
    for (const run of joinExtents(extents)) {
      const position = extentPosition(this.#kept, run);
      if (position === undefined) continue;
      const content = Buffer.allocUnsafe(run.bytes);
      runs.push({ offset: run.offset, bytes: await this.#file.read(content, position), content });
    }
    return extents.map((extent) => {
      const run = runs.find((each) => each.offset <= extent.offset && endOf(extent) <= endOf(each));
      return run?.content.subarray(extent.offset - run.offset, endOf(extent) - run.offset);
    });
  }
}
