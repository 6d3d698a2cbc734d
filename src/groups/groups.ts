/** Consumer groups on one node. */
import type { GroupMethods } from '../api/common/group-methods.js';
import { LogboomError } from '../base/errors.js';
import type { ExternalGroups } from './external-groups.js';

const refuse = (): Promise<never> =>
  Promise.reject(new LogboomError('UNIMPLEMENTED', 'this node has no consumer groups'));

export class Groups {
  readonly methods: GroupMethods = {
    heartbeat: refuse,
    leave: refuse,
    commit: refuse,
    getCheckpoints: refuse,
    list: refuse,
    describe: refuse,
    update: refuse,
    reset: refuse,
    delete: refuse,
  };
  readonly external: ExternalGroups = {
    coordinator: refuse,
    isCoordinator: false,
    attach: () => {},
    authorize: refuse,
    beginGeneration: refuse,
    commit: refuse,
  };
}
