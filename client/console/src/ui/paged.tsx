// A table of a list that the server gives in pages.

import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { useLoad } from "../load";
import { Button } from "./icon";
import { Columns } from "./parts";
import { Show } from "./states";

/** The rows of a page, and the cursor of the next one. */
export type Page<T> = [rows: T[], next: string | null | undefined];

/** A search can give a page without rows that is not the last. So many of them are skipped without asking. */
const EMPTY_PAGES_MAX = 20;

interface PagedProps<T> {
  /** The component needs another `key` when this loads another list. */
  load: (cursor: string | undefined) => Promise<Page<T>>;
  titles: string[];
  /** The cells of a row. */
  children: (row: T) => JSX.Element;
  /** Said when the list has no rows. */
  none: string;
}

export function Paged<T>({ load, titles, children, none }: PagedProps<T>): JSX.Element {
  const [cursors, setCursors] = useState<string[]>([]);
  const cursor = cursors.at(-1);
  const loaded = useLoad(async () => {
    let page = await load(cursor);
    for (let count = 0; !page[0].length && page[1] && count < EMPTY_PAGES_MAX; count++) page = await load(page[1]);
    return page;
  }, [cursor]);
  return (
    <div class="card">
      <Show loaded={loaded}>
        {([rows, next]) => (
          <>
            {rows.length ? (
              <table>
                <Columns titles={titles} />
                <tbody>
                  {rows.map((row) => (
                    <tr>{children(row)}</tr>
                  ))}
                </tbody>
              </table>
            ) : (
              <p class="padded muted">{next ? "Nothing so far." : cursor ? "There are no more." : none}</p>
            )}
            {(cursor ?? next) && (
              <div class="actions more">
                {cursor && <Button label="Previous page" onClick={() => setCursors(cursors.slice(0, -1))} />}
                {next && <Button label="Next page" onClick={() => setCursors([...cursors, next])} />}
              </div>
            )}
          </>
        )}
      </Show>
    </div>
  );
}
