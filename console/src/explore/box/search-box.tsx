/** The box, with its completions. None of them is selected at first, so Enter searches for what was typed. */
import './box.css';
import type { JSX } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { useKeys } from '../../lib/keys.js';
import { Icon } from '../../ui/icon.js';
import { Text } from '../../ui/text.js';
import type { View } from '../view.js';
import { completionsOf, recalled, wordAt, type Completion } from './completion.js';
import { pastSearches } from './history.js';
import { useCandidates } from './use-candidates.js';

interface SearchBoxProps {
  readonly view: View;
  readonly text: string;
  readonly onInput: (text: string) => void;
  readonly onSubmit: (text: string) => void;
}

export function SearchBox({ view, text, onInput, onSubmit }: SearchBoxProps): JSX.Element {
  const box = useRef<HTMLTextAreaElement>(null);
  /** The list is open while this is set. The selection is kept as text, because late answers add to the list. */
  const [list, setList] = useState<{ readonly caret: number; readonly selected?: string | undefined }>();
  const word = list && wordAt(text, list.caret);
  const candidates = useCandidates(view, word?.name, list !== undefined);
  const offered = list
    ? [...(word ? completionsOf(text, word, candidates) : []), ...recalled(text, pastSearches())]
    : [];
  const at = offered.findIndex((each) => each.text === list?.selected);
  useKeys({ '/': () => box.current?.focus() });
  const close = (): void => setList(undefined);
  useLayoutEffect(close, [view.text]);

  const submit = (searched: string): void => {
    close();
    onSubmit(searched);
  };
  const accept = (chosen: Completion): void => {
    // The element gets the text first, or rendering it would move the caret to the end.
    if (box.current !== null) box.current.value = chosen.text;
    box.current?.setSelectionRange(chosen.caret, chosen.caret);
    onInput(chosen.text);
    if (chosen.kind === 'history') submit(chosen.text);
    else setList({ caret: chosen.caret });
  };
  /** Answers whether the key has been used. */
  const press = ({ key, shiftKey }: KeyboardEvent, element: HTMLTextAreaElement): boolean => {
    const { selectionStart: caret, value } = element;
    const selected = offered[at];
    if (shiftKey) return false;
    if ((key === 'Enter' || key === 'Tab') && selected !== undefined) accept(selected);
    else if (key === 'Enter') submit(value);
    else if (key === 'Escape' && offered.length > 0) close();
    else if (key === 'Escape') element.blur();
    else if (key === 'ArrowDown' && offered.length > 0) setList({ caret, selected: offered[at + 1]?.text });
    else if (key === 'ArrowUp' && offered.length > 0)
      setList({ caret, selected: offered[(at < 0 ? offered.length : at) - 1]?.text });
    else if (key === 'ArrowDown' && caret === value.length) setList({ caret });
    else {
      if (/^(Arrow|Home|End)/.test(key)) close();
      return false;
    }
    return true;
  };
  return (
    <div class="search-box">
      <Icon name="search" />
      <textarea
        ref={box}
        rows={1}
        aria-label="Search"
        aria-autocomplete="list"
        aria-controls={offered.length > 0 ? 'completions' : undefined}
        aria-activedescendant={at < 0 ? undefined : `completion${at}`}
        placeholder="Words, level:error, status>=500, or LogQL"
        spellcheck={false}
        autocapitalize="off"
        enterkeyhint="search"
        value={text}
        onInput={({ currentTarget }) => {
          onInput(currentTarget.value);
          setList({ caret: currentTarget.selectionStart });
        }}
        onKeyDown={(event) => {
          if (!event.isComposing && press(event, event.currentTarget)) event.preventDefault();
        }}
        onClick={close}
        onBlur={close}
      />
      {offered.length > 0 && (
        // The box keeps the focus when an option is clicked.
        <ul id="completions" role="listbox" aria-label="Completions" onMouseDown={(event) => event.preventDefault()}>
          {offered.map((each, index) => (
            <li
              key={index}
              id={`completion${index}`}
              class="row"
              role="option"
              aria-selected={index === at}
              onClick={() => accept(each)}
            >
              <span class="grow ellipsis mono">
                <Text value={each.label} max={200} />
              </span>
              <small class="faint">{each.kind}</small>
            </li>
          ))}
        </ul>
      )}
    </div>
  );
}
