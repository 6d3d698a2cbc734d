/**
 * The metadata that a container's source adds to its file's checkpoint, which `Leftovers` needs once the container is
 * gone.
 */
import type { FileSystem } from '../../tailer/common/file-system.js';
import type { LineProcessorOptions } from '../common/line-processor.js';
import type { SourceCheckpoint, Labels } from '../common/source.js';

export interface Origin {
  /** The labels that come from the container. */
  readonly labels: Labels;
  readonly path: string;
  readonly format: LineProcessorOptions['format'];
  /** The number of the kubelet's log that the checkpoint is in. */
  readonly restart?: number;
}

/** A `FileSource` ignores this checkpoint key. */
const key = 'c';

export const encodeOrigin = (origin: Origin): Buffer => Buffer.from(JSON.stringify(origin));

export const withOrigin = (checkpoint: SourceCheckpoint, origin: Buffer): SourceCheckpoint =>
  new Map(checkpoint).set(key, origin);

export function checkpointOriginOf(checkpoint: SourceCheckpoint): Origin | undefined {
  const bytes = checkpoint.get(key);
  return bytes && (JSON.parse(bytes.toString()) as Origin);
}

const gone = (): Promise<never> =>
  Promise.reject(Object.assign(new Error('the container is gone'), { code: 'ENOENT' }));

/** The files of a container that has gone. */
export const noFiles: FileSystem = { realpath: gone, readlink: gone, stat: gone, readdir: gone, open: gone };
