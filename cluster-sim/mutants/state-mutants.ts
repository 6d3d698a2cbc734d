/** The source mutants of the client's replicated state. They run in the profile `state`. */
import { replace } from './patches.js';
import type { ProvenMutant } from './sealing-mutants.js';

const instance = 'src/client/state/replicated-state.ts';
const copy = 'src/client/state/local-copy.ts';

export const stateMutants = {
  'update-is-unconditional': {
    description: 'a replicated state appends an update even if the stream has grown since it was decided',
    provenBy: 'replicated-states-are-linearizable',
    patches: [replace(instance, 'expectedNextSeq: at.nextSeq', 'expectedNextSeq: undefined')],
  },
  'state-skips-trimmed-records': {
    description: 'an instance that falls behind a trim goes on from the snapshot, but keeps its old state',
    provenBy: 'replicated-states-are-linearizable',
    patches: [
      replace(
        copy,
        'this.#state = checkedState(this.#options.deserialize',
        'if (this.#nextSeq === 0) this.#state = checkedState(this.#options.deserialize',
      ),
    ],
  },
  'unknown-update-counts-as-failed': {
    description: 'a replicated state reports an update as failed although an attempt may have stored it',
    provenBy: 'replicated-states-are-linearizable',
    patches: [replace(instance, 'throw failureOfAppend(error)', 'throw error')],
  },
  'trim-beyond-the-snapshot': {
    description: 'a replicated state deletes up to the end of its stream, and not only up to its snapshot',
    provenBy: 'trims-leave-a-snapshot',
    patches: [
      replace(
        instance,
        'deleteBefore(this.#stream, snapshot.nextSeq,',
        'deleteBefore(this.#stream, await this.#copy.current(options, (_, seq) => seq),',
      ),
    ],
  },
} satisfies Record<string, ProvenMutant>;
