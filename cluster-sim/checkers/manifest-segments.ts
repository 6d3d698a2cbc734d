/** Reads the segments of a manifest and its pages as docs/formats/snapshots.md describes them. */
import { expandRuns } from '../simulated-compressor.js';

export interface Entry {
  readonly name: string;
  readonly place?: string | undefined;
}

export interface ManifestJson {
  readonly lsn: number;
  readonly chunks: readonly { readonly kind: string; readonly name: string; readonly bytes: number }[];
  readonly segments?: readonly Entry[];
}

/** Returns undefined if `bytesOf` does so for a page. @param object the full name of the manifest */
export function segmentsOf(
  object: string,
  { chunks, segments = [] }: ManifestJson,
  bytesOf: (name: string) => Uint8Array | undefined,
): Entry[] | undefined {
  const folder = object.slice(0, object.indexOf('/manifests/'));
  const entries = [...segments];
  for (const { name, bytes } of chunks.filter(({ kind }) => kind === 'segments')) {
    const stored = bytesOf(`${folder}/chunks/${name}`);
    if (stored === undefined) return undefined;
    const content = expandRuns(stored, bytes);
    const view = new DataView(content.buffer, content.byteOffset, content.length);
    for (let at = 8; at < content.length;) {
      const keyEnd = at + 2 + view.getUint16(at);
      const place = [undefined, 'remote', 'missing'][view.getUint8(keyEnd + 12)];
      entries.push({ name: new TextDecoder().decode(content.subarray(at + 2, keyEnd)), place });
      at = keyEnd + 13;
    }
  }
  return entries;
}
