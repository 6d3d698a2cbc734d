import './fields.css';
import type { JSX } from 'preact';
import { Button } from '../../ui/controls.js';
import { adjust, toggleColumn, type View } from '../view.js';
import { unitOf } from './values.js';

interface FieldToolsProps {
  readonly view: View;
  readonly name: string;
  /** The name that the user sees. */
  readonly title: string;
  /** Some of its values, which decide whether it can be drawn. */
  readonly values: readonly string[];
}

/** The buttons for a field's graph, top values and column. */
export function FieldTools({ view, name, title, values }: FieldToolsProps): JSX.Element {
  // On a phone, an open record would cover the graph.
  const toggleGraph = (): void => adjust(view, { graph: view.graph === name ? '' : name, record: '' });
  return (
    <>
      {unitOf(values) !== undefined && (
        <Button
          kind="quiet"
          small
          icon="chart"
          label={`Graph of ${title}`}
          pressed={view.graph === name}
          onClick={toggleGraph}
        />
      )}
      <Button
        kind="quiet"
        small
        icon="list"
        label={`Top values of ${title}`}
        onClick={() => adjust(view, { top: name })}
      />
      <Button
        kind="quiet"
        small
        icon="columns"
        label={`Column for ${title}`}
        pressed={view.columns.includes(name)}
        onClick={() => toggleColumn(view, name)}
      />
    </>
  );
}
