/** A file system on a loop device, which can be frozen: every write to it then hangs in the kernel, as on a dead NFS server. */
import { execFileSync } from 'node:child_process';
import { mkdirSync, statSync, truncateSync, writeFileSync } from 'node:fs';
import path from 'node:path';

export class LoopVolume {
  readonly directory: string;
  #isFrozen = false;

  /** Takes root. @throws Error if this machine does not allow it */
  constructor(parent: string) {
    const image = path.join(parent, 'volume.img');
    this.directory = path.join(parent, 'volume');
    writeFileSync(image, '');
    truncateSync(image, 128 * 2 ** 20);
    mkdirSync(this.directory);
    execFileSync('mkfs.ext4', ['-q', image], { stdio: 'pipe' });
    execFileSync('mount', ['-o', 'loop', image, this.directory], { stdio: 'pipe' });
  }

  freeze(): void {
    // It would otherwise freeze the file system of the machine.
    if (statSync(this.directory).dev === statSync(path.dirname(this.directory)).dev)
      throw new Error(`${this.directory} is not mounted`);
    execFileSync('fsfreeze', ['--freeze', this.directory]);
    this.#isFrozen = true;
  }

  thaw(): void {
    if (this.#isFrozen) execFileSync('fsfreeze', ['--unfreeze', this.directory]);
    this.#isFrozen = false;
  }

  remove(): void {
    this.thaw();
    execFileSync('umount', ['-l', this.directory]);
  }
}
