/** The legend of the time line page. */

export const howToRead = `<ul>
<li>Time runs down, in simulated seconds. The red line marks the failure. Click a row of the list above to jump to its moment.</li>
<li>Each node's column has one strip per partition: dark while the replica leads, light while it follows, hatched red while it is
down. The numbers beside a strip are the replica's LSNs, once a second and at events: last entry:its term / durable (synced) /
commit / applied / persisted. They appear when a single partition is selected. The partition that the failure names is preselected.</li>
<li>Coloured and black text shows a node's faults (crash, power loss, disk) and its replicas' events (start, gaining or losing
leadership). The first column has cluster-wide events: network partitions, configuration changes, the end of the run.</li>
<li>Small dark text is a step of a replica. Small grey text is a message as it arrives. Each begins with its milliseconds, and a line
connects it to its exact time. "+N more" stands for items that do not fit: hover over it to read them, or choose a larger scale.
Heartbeats are kept only for the last moments of the run.</li>
<li>The last column has client operations, from invocation to return: green got a response, grey had no effect, orange got no
response. Operations that contradict each other have a red frame.</li>
</ul>
<dl>
<dt>host</dt><dd>A message between replicas that is not part of Raft: about checkpoints, snapshots and repositories.</dd>
<dt>quiet</dt><dd>An idle group quiesces: it stops its heartbeats. The leader proposes this with a "quiet" message, and quiesces when
all followers have answered. One periodic node heartbeat replaces the heartbeats of all quiesced replicas of a node.</dd>
<dt>1:probe/0/paused</dt><dd>The leader's view of replica 1. "probe": the leader searches for the point where the logs match, one message
at a time. "replicate": it sends entries as they come. "snapshot": the replica needs entries that were trimmed. The number is the last
entry that the replica has acknowledged in this term. "paused": the leader is waiting for a response.</dd>
<dt>group trim point</dt><dd>The LSN up to which the group has agreed that its logs may be trimmed.</dd>
<dt>this replica trims to</dt><dd>The LSN up to which the replica reports that it trims its own log. It never exceeds its persisted LSN.</dd>
<dt>log starts at</dt><dd>The first entry that the log really holds. A log that is "trimmed to 17" starts at 18.</dd>
<dt>persisted</dt><dd>The LSN up to which the state store survives a power loss. Entries that are only applied may not survive it.</dd>
<dt>commit after a restart</dt><dd>May be lower than before. A commit LSN alone is not synced at once, so the replica learns it again.</dd>
</dl>`;
