import { sleep, type Clock } from '../src/lib/base/ports/clock.js';
import type { Sha256 } from '../src/lib/base/ports/environment.js';
import { Sha256 as Digest } from './engine/sha256.js';

/** The real hash, after as long as a thread might take. */
export function simulatedSha256(clock: Clock): Sha256 {
  return async (bytes) => {
    await sleep(clock, 0.05);
    return new Digest().add(bytes).digest();
  };
}
