/** What exports need of the world outside the node. The simulator has its own. */
import type { ObjectStoreLocation } from '../../../core/object-store/location.js';
import type { OpeningOptions } from '../../../core/object-store/open.js';
import type { ObjectStore } from '../../../core/object-store/index.js';
import type { FileWriters } from '../files/types.js';

export interface ExportPorts {
  readonly writers: FileWriters;
  /** @throws ObjectStoreError */
  readonly openStore: (location: ObjectStoreLocation, options: OpeningOptions) => Promise<ObjectStore>;
  /** Whether the last part of the path is a symbolic link; false if there is nothing. */
  readonly isLink: (path: string) => Promise<boolean>;
}
