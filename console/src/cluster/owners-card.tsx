import type { JSX } from 'preact';
import { useState } from 'preact/hooks';
import { api } from '../lib/api.js';
import { useAction } from '../lib/use-action.js';
import { useLoad } from '../lib/use-load.js';
import { Button } from '../ui/controls.js';
import { Card } from '../ui/layout.js';
import { ErrorNotice } from '../ui/states.js';
import { Table, type Column } from '../ui/table.js';
import { Text } from '../ui/text.js';

interface Owned extends Readonly<Record<'kind' | 'name' | 'owner', string>> {
  readonly owner_left: boolean;
}

/** Only administrators get the list, so the card is absent for others. */
export function OwnersCard(): JSX.Element | null {
  const { data, reload } = useLoad((signal) => api<{ items: Owned[] }>('/v1/owned', { signal }), []);
  const [typed, setTyped] = useState('');
  const { run, isRunning, error } = useAction();
  const items = data?.items.filter((item) => item.owner_left) ?? [];
  if (items.length === 0) return null;
  const newOwner = typed.trim();
  const give = ({ kind, name, owner }: Owned): void =>
    run(async (signal) => {
      await api('/v1/owned', { json: { kind, name, owner, new_owner: newOwner }, signal });
      reload();
    });
  const columns: Column<Owned>[] = [
    { title: 'Name', cell: ({ name }) => <Text value={name} /> },
    { title: 'Kind', cell: ({ kind }) => kind },
    { title: 'Owner', cell: ({ owner }) => <Text value={owner} /> },
    {
      title: 'Action',
      cell: (item) => (
        <Button small disabled={isRunning} onClick={() => give(item)}>
          {newOwner === '' ? 'Take over' : 'Give'}
        </Button>
      ),
    },
  ];
  const field = (
    <input
      aria-label="New owner"
      placeholder="New owner, if not you"
      value={typed}
      onInput={(event) => setTyped(event.currentTarget.value)}
    />
  );
  return (
    <Card title="Owners who have left" actions={field} flush>
      {error !== undefined && <ErrorNotice error={error} />}
      <Table label="Owners who have left" items={items} columns={columns} />
    </Card>
  );
}
