// Who is in which group, and who has which policy. Each relation can be changed from both of its ends.

import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { sentence } from "../format";
import { useLoad } from "../load";
import { Dialog, open } from "../ui/dialog";
import { Field, Select, type Values } from "../ui/fields";
import { Button, IconButton } from "../ui/icon";
import { Paged } from "../ui/paged";
import { Badge, Section } from "../ui/parts";
import { commandOf } from "./commands";
import { confirmChange } from "./edit";
import { change, type Changes, type Entity, entityHref, type Kind, list, type Named, related } from "./entities";
import { editInline } from "./policies";

export const EntityLink = (named: Named): JSX.Element => <a href={entityHref(named)}>{named.name}</a>;

/** A group or a policy is given to a holder, and it is the holder that changes. */
const isGiven = ({ kind }: Named, to: Kind): boolean => kind === "policy" || (kind === "group" && to === "user");

/** A field for the name of an entity, which suggests those of the first page. */
export function NameField({ kind, value }: { kind: Kind; value?: string }): JSX.Element {
  const [entities = []] = useLoad(() => list(kind), [kind]).data ?? [];
  return (
    <>
      <Field label={sentence(kind)} name="name" value={value} list="names" required />
      <datalist id="names">
        {entities.map(({ name }) => (
          <option value={name} />
        ))}
      </datalist>
    </>
  );
}

interface AddProps {
  title: string;
  to: Named;
  /** Of the other end, which is asked for. */
  kinds: [Kind, ...Kind[]];
}

function Add({ title, to, kinds }: AddProps): JSX.Element {
  const [kind, setKind] = useState(kinds[0]);
  const request = (values: Values): [Named, Changes] => {
    const other = { kind, name: values.text("name").trim() || "NAME" };
    const [holder, given] = isGiven(to, kind) ? [other, to] : [to, other];
    return [holder, given.kind === "group" ? { join: [given.name] } : { attach: [given.name] }];
  };
  return (
    <Dialog
      title={title}
      verb={[to.kind, kind].includes("policy") ? "Attach" : "Add"}
      run={(values) => change(...request(values))}
      command={(values) => commandOf("set", ...request(values))}
      onInput={(values) => setKind((values.text("kind") as Kind) || kind)}
    >
      {kinds.length > 1 && <Select label="To a" name="kind" options={kinds.map((it) => [it, it])} />}
      <NameField kind={kind} />
    </Dialog>
  );
}

const AddButton = (props: AddProps): JSX.Element => (
  <Button icon="plus" label={props.title} kind="small" onClick={() => open(<Add {...props} />)} />
);

function end(holder: Named, { kind, name }: Named): void {
  const effect = <p>What it allows and what it denies both end with the next request.</p>;
  if (kind === "group")
    confirmChange("Remove", `Remove ${holder.name} from ${name}?`, holder, { leave: [name] }, effect);
  else confirmChange("Detach", `Detach ${name} from ${holder.name}?`, holder, { detach: [name] }, effect);
}

/** The cells for the other end of a relation. */
function Cells({ of, other }: { of: Named; other: Named }): JSX.Element {
  const verb = [of.kind, other.kind].includes("policy") ? "Detach" : "Remove";
  return (
    <>
      <td>
        <EntityLink {...other} /> {of.kind === "policy" && <Badge>{other.kind}</Badge>}
      </td>
      <td class="end">
        <IconButton
          icon="close"
          label={`${verb} ${other.name}`}
          onClick={() => (isGiven(of, other.kind) ? end(other, of) : end(of, other))}
        />
      </td>
    </>
  );
}

function Rows({ rows, none }: { rows: JSX.Element[]; none: string }): JSX.Element {
  return (
    <div class="card">
      {rows.length ? (
        <table>
          <tbody>
            {rows.map((cells) => (
              <tr>{cells}</tr>
            ))}
          </tbody>
        </table>
      ) : (
        <p class="padded muted">{none}</p>
      )}
    </div>
  );
}

export function Groups({ user }: { user: Entity }): JSX.Element {
  const rows = (user.groups ?? []).map((name) => <Cells of={user} other={{ kind: "group", name }} />);
  return (
    <Section title="Groups" actions={<AddButton title="Add to a group" to={user} kinds={["group"]} />}>
      <Rows rows={rows} none="It is in no group." />
    </Section>
  );
}

export function Policies({ of }: { of: Entity }): JSX.Element {
  const attached = (of.policies ?? []).map((name) => <Cells of={of} other={{ kind: "policy", name }} />);
  const remove = (name: string): void =>
    confirmChange(
      "Delete",
      `Delete the inline policy ${name}?`,
      of,
      { inline_policies: { [name]: null } },
      <p>Its text is not kept.</p>,
    );
  const inline = Object.entries(of.inline_policies ?? {}).map(([name, text]) => (
    <>
      <td>
        {name} <Badge>inline</Badge>
      </td>
      <td class="end">
        <IconButton icon="edit" label={`Edit ${name}`} onClick={() => editInline(of, name, text)} />
        <IconButton icon="trash" label={`Delete ${name}`} onClick={() => remove(name)} />
      </td>
    </>
  ));
  const actions = (
    <>
      <Button label="Write an inline policy" kind="small" onClick={() => editInline(of)} />
      <AddButton title="Attach a policy" to={of} kinds={["policy"]} />
    </>
  );
  return (
    <Section title="Policies" actions={actions}>
      <Rows rows={[...attached, ...inline]} none="It has no policy of its own." />
    </Section>
  );
}

/** The members of a group, or what a policy is attached to. */
export function Related({ to }: { to: Entity }): JSX.Element {
  const isGroup = to.kind === "group";
  const add = isGroup ? (
    <AddButton title="Add a member" to={to} kinds={["user"]} />
  ) : (
    <AddButton title="Attach this policy" to={to} kinds={["group", "user", "role"]} />
  );
  return (
    <Section title={isGroup ? "Members" : "Attached to"} actions={add}>
      <Paged
        load={(cursor) => related(to, cursor)}
        titles={["Name", "_Actions"]}
        none={isGroup ? "It has no members." : "It is attached to nothing."}
      >
        {(other) => <Cells of={to} other={other} />}
      </Paged>
    </Section>
  );
}
