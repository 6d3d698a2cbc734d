/** The interfaces of exports to workers, stores and the file system. The simulator has its own implementations. */
import type { ObjectStore, ObjectStoreLocation, OpeningOptions } from '../../../core/object-store/index.js';
import type { ExportFileWriters } from '../files/types.js';

export interface ExportPorts {
  readonly writers: ExportFileWriters;
  /** @throws ObjectStoreError */
  readonly openStore: (location: ObjectStoreLocation, options: OpeningOptions) => Promise<ObjectStore>;
  /** Returns whether the last part of the path is a symbolic link, and false if it does not exist. */
  readonly isLink: (path: string) => Promise<boolean>;
}
