// The frame of the console: who is signed in, the navigation, and which page is shown.

import { signal } from "@preact/signals";
import { type JSX, render } from "preact";
import { useEffect, useRef } from "preact/hooks";
import { Keys } from "./access/keys";
import { Shares } from "./access/shares";
import { SignIn, signOut } from "./access/sign-in";
import { identity, readsAuditLog, type Schemas } from "./api";
import { BucketList } from "./buckets/list";
import { BucketPage } from "./buckets/page";
import { ClusterPage } from "./cluster/page";
import { healthTone, useCluster } from "./cluster/status";
import { UploadTray } from "./files/upload-tray";
import { Identities, IDENTITY_PAGES } from "./identities/page";
import { href, type Route, route } from "./route";
import { recall, remember } from "./storage";
import { dialog, Toast } from "./ui/dialog";
import { Icon, IconButton, type IconName, Logo } from "./ui/icon";
import { Empty } from "./ui/states";

const theme = signal(recall("theme"));
theme.subscribe((name) => (document.documentElement.dataset.theme = name ?? ""));

function switchTheme(): void {
  const isDark = theme.value ? theme.value === "dark" : matchMedia("(prefers-color-scheme: dark)").matches;
  theme.value = isDark ? "light" : "dark";
  remember("theme", theme.value);
}

function Page({ page, bucket }: Route): JSX.Element {
  if (bucket) return <BucketPage key={bucket} />;
  if (page === "buckets") return <BucketList />;
  if (page === "shares") return <Shares />;
  if (page === "keys") return <Keys />;
  if (IDENTITY_PAGES.includes(page)) return <Identities />;
  if (page === "cluster") return <ClusterPage />;
  return (
    <Empty icon="search" title="There is no such page" isPage>
      <a href={href("buckets")}>Go to the buckets</a>
    </Empty>
  );
}

function HealthDot(): JSX.Element | null {
  const { data, error } = useCluster(15_000);
  const tone = error ? "bad" : data && healthTone(data.health);
  return tone && tone !== "good" ? (
    <span class={`dot ${tone}`} role="img" aria-label={error ? "does not answer" : data?.health} />
  ) : null;
}

function Frame({ caller }: { caller: Schemas["Identity"] }): JSX.Element {
  const { page, bucket, query } = route.value;
  const main = useRef<HTMLElement>(null);
  useEffect(() => {
    document.title = `${bucket || page.charAt(0).toUpperCase() + page.slice(1)} · Cairn`;
    dialog.value = null;
    main.current?.focus({ preventScroll: true });
  }, [page, bucket, query.get("account"), query.get("name")]);
  const identitiesStart = caller.manages_identities ? "users" : "audit";
  const current = bucket ? "buckets" : IDENTITY_PAGES.includes(page) ? identitiesStart : page;
  const link = (target: string, icon: IconName, label: string): JSX.Element => (
    <a href={href(target)} aria-current={current === target ? "page" : undefined}>
      <Icon name={icon} />
      {label}
      {target === "cluster" && <HealthDot />}
    </a>
  );
  return (
    <div class="frame">
      <header class="sidebar">
        <a class="brand" href={href("buckets")}>
          <Logo /> Cairn
        </a>
        <nav aria-label="Main">
          {link("buckets", "bucket", "Buckets")}
          {link("shares", "link", "Shares")}
          {link("keys", "key", "Keys")}
          {(caller.manages_identities || readsAuditLog.value) && link(identitiesStart, "people", "Identities")}
          {caller.monitors && link("cluster", "server", "Cluster")}
        </nav>
        <div class="account">
          <span class="clip" title={caller.access_key}>
            {caller.user ?? caller.role ?? (caller.name || caller.access_key)}
          </span>
          <IconButton icon="theme" label="Switch between light and dark" onClick={switchTheme} />
          <IconButton icon="exit" label="Sign out" onClick={signOut} />
        </div>
      </header>
      <main ref={main} tabIndex={-1}>
        <Page {...route.value} />
      </main>
      {dialog.value}
      <UploadTray />
      <Toast />
    </div>
  );
}

function App(): JSX.Element {
  const caller = identity.value;
  return caller ? <Frame key={caller.access_key} caller={caller} /> : <SignIn />;
}

// A file that is dropped beside its target would replace the page.
for (const event of ["dragover", "drop"]) {
  addEventListener(event, (it) => (it as DragEvent).dataTransfer?.types.includes("Files") && it.preventDefault());
}
render(<App />, document.body);
