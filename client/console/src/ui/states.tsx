// What is shown in place of data: loading, empty, refused and failed. A refusal never looks empty.

import type { ComponentChildren, JSX } from "preact";
import type { ApiError } from "../api";
import { type Loaded, refresh } from "../load";
import { Button, Icon, type IconName } from "./icon";

interface EmptyProps {
  icon: IconName;
  title: string;
  /** It is all that the page has. */
  isPage?: boolean;
  children?: ComponentChildren;
}

export function Empty({ icon, title, isPage, children }: EmptyProps): JSX.Element {
  return (
    <div class="empty">
      <Icon name={icon} />
      {isPage ? <h1>{title}</h1> : <strong>{title}</strong>}
      {children}
    </div>
  );
}

export const Loading = (): JSX.Element => (
  <div class="skeleton" role="status" aria-label="Loading">
    <i />
    <i />
    <i />
  </div>
);

/** A message of the server, with what it has in backticks as code. */
export const Message = ({ text }: { text: string }): JSX.Element => (
  <>{text.split(/`([^`]+)`/).map((part, index) => (index % 2 ? <code>{part}</code> : part))}</>
);

const RequestId = ({ error }: { error: ApiError }): JSX.Element | null =>
  error.requestId ? <small class="muted"> Request {error.requestId}</small> : null;

/** An error beside what is still shown. */
export const Notice = ({ error, before = "" }: { error: ApiError; before?: string }): JSX.Element => (
  <p class="notice bad" role="alert">
    <Icon name="alert" />
    <span>
      <Message text={before + error.message} />
      <RequestId error={error} />
    </span>
  </p>
);

/** An error in place of what was to be shown. */
export function Failure({ error, children }: { error: ApiError; children?: ComponentChildren }): JSX.Element {
  const [icon, title] = ({ 403: ["lock", "You may not see this"], 404: ["search", "Not found"] } as const)[
    error.status as 403
  ] ?? ["alert", "This could not be loaded"];
  return (
    <div role="alert">
      <Empty icon={icon} title={title}>
        <p>
          <Message text={error.message} />
          <RequestId error={error} />
        </p>
        {children}
        {error.status !== 403 && error.status !== 404 && <Button label="Try again" onClick={refresh} />}
      </Empty>
    </div>
  );
}

interface ShowProps<T> {
  loaded: Loaded<T>;
  /** It is a part of something, so an error takes one line. */
  isPart?: boolean;
  children: (data: T) => ComponentChildren;
}

/** Data once it is there, and its other states. */
export function Show<T>({ loaded: { data, error }, isPart, children }: ShowProps<T>): JSX.Element {
  if (data === undefined) {
    if (!error) return <Loading />;
    if (!isPart) return <Failure error={error} />;
    return error.status === 403 ? <p class="muted">You may not see this.</p> : <Notice error={error} />;
  }
  return (
    <>
      {error && <Notice error={error} before="What you see is out of date. " />}
      {children(data)}
    </>
  );
}
