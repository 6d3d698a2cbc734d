export const ledgerTopic = 'logboom.losses';

/** By cause. */
export type LossTotals = Readonly<Record<string, { readonly count: number; readonly bytes: number }>>;

export interface LedgerStatus {
  readonly losses: LossTotals;
  /** Entries that the ledger's topic does not have yet. */
  readonly spooledEntries: number;
  /** Entries for which the spool had no room. They are summed up by cause. */
  readonly overflowedEntries: number;
  readonly problem: string | undefined;
}
