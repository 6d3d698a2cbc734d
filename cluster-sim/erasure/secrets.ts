/** The text that names a record of the profile `erasure`, and the search for it in all that a cluster keeps. */
import type { TableChecker } from '../checkers/table-checker.js';
import { databaseNameFile } from '../nodes/node-stores.js';
import type { SharedObjects } from '../nodes/shared-objects.js';
import type { SimulatedNode } from '../nodes/simulated-node.js';
import { unpacked } from './unpacked.js';

/** No byte equals its neighbour, so the simulated compressor only puts a 1 before each, however often it runs. */
export const secretOf = (id: number): string => `<secret_${[...String(id)].join('_')}>.`;

function* secretsIn(bytes: Uint8Array): Generator<number> {
  for (const content of unpacked(bytes)) {
    const text = content.toString('latin1').replaceAll('\u0001', '');
    for (const [, digits = ''] of text.matchAll(/<secret([_\d]+)>/g)) yield Number(digits.replaceAll('_', ''));
  }
}

export interface Sighting {
  readonly id: number;
  readonly kind: (typeof placeKinds)[number];
  readonly place: string;
  /** Of an object that arrived after its sender had died or timed out. */
  readonly abandonedAtMs?: number | undefined;
}

export const placeKinds = ['logs', 'databases', 'blob files', 'segments', 'chunks', 'objects of segments'] as const;

function kindOf(path: string): Sighting['kind'] {
  if (path.includes('/wal/')) return 'logs';
  return path.includes('blob') ? 'blob files' : 'segments';
}

export interface Places {
  readonly nodes: readonly SimulatedNode[];
  readonly tables: TableChecker;
  readonly objects: SharedObjects;
}

/** The disk of a node that was removed is its operator's to destroy. */
export function* sightings({ nodes, tables, objects }: Places): Generator<Sighting> {
  for (const node of nodes) if (tables.node(node.id)?.state !== 'removed') yield* onDisk(node);
  for (const [place, { bytes }] of objects.objects) {
    const kind = place.includes('/segments/') ? 'objects of segments' : 'chunks';
    const abandonedAtMs = objects.abandonedAtMs.get(place);
    for (const id of secretsIn(bytes)) yield { id, kind, place: `the object ${place}`, abandonedAtMs };
  }
}

function* onDisk({ id: nodeId, disk, stores }: SimulatedNode): Generator<Sighting> {
  for (const { path, bytes, isDurable } of disk.everyContent()) {
    const place = `${path} on node ${nodeId}${isDurable ? ', as a power loss would leave it' : ''}`;
    const isDatabase = path.endsWith(`/${databaseNameFile}`);
    const contents = isDatabase ? stores.bytesInFiles(new TextDecoder().decode(bytes)) : [bytes];
    const kind = isDatabase ? 'databases' : kindOf(path);
    for (const content of contents) for (const id of secretsIn(content)) yield { id, kind, place };
  }
}
