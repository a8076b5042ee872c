// Who changed what, the newest first. The words that are searched for are in the address.

import type { JSX } from "preact";
import { api, call, type Schemas } from "../api";
import { exactTime, visible } from "../format";
import { go, route } from "../route";
import { type Page, Paged } from "../ui/paged";
import { Search } from "../ui/parts";
import { account, PAGE_ROWS, pageHref } from "./entities";

type Entry = Schemas["AuditLogRecord"];

function Author({ principal, access_key, address }: Pick<Entry, "principal" | "access_key" | "address">): JSX.Element {
  const name = principal.replace(/^arn:aws:\w+::\d*:/, "");
  // A key without a user has the ARN of a user that is named as its id.
  const isKey = name === `user/${access_key}`;
  return (
    <td>
      <span title={principal}>{isKey ? `key ${access_key}` : visible(name)}</span>
      <small>{[!isKey && access_key, address && `from ${address}`].filter(Boolean).join(", ")}</small>
    </td>
  );
}

export function AuditLog(): JSX.Element {
  const search = route.value.query.get("search") ?? undefined;
  const load = async (cursor?: string): Promise<Page<Entry>> => {
    const query = { account: account(), search, limit: PAGE_ROWS, cursor };
    const page = await call(api.GET("/v1/audit-log", { params: { query } }));
    return [page.records, page.cursor];
  };
  return (
    <>
      <div class="section-head">
        <p class="muted">Administrative changes, the newest first.</p>
        <Search
          label="Search"
          value={search}
          onSearch={(words) => go(pageHref("audit", { search: words || undefined }))}
        />
      </div>
      <Paged
        key={search}
        load={load}
        titles={["~Time", "Change", "By"]}
        none={search ? "No record has all these words." : "Nothing was changed yet."}
      >
        {({ time, action, target, detail, ...record }) => (
          <>
            <td class="wide muted">{exactTime(time)}</td>
            <td>
              <strong>{action}</strong> {visible(target)}
              <small>{visible(detail)}</small>
              <small class="narrow">{exactTime(time)}</small>
            </td>
            <Author {...record} />
          </>
        )}
      </Paged>
    </>
  );
}
