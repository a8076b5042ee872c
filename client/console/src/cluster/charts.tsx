// The last hour, in four charts and a table. Time before the leading master began to lead stays empty.

import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { api, call, type Schemas } from "../api";
import { bytes, clock } from "../format";
import { useLoad } from "../load";
import { Columns, Section } from "../ui/parts";
import { Show } from "../ui/states";

const HOUR_MS = 3_600_000;
/** The axis is at least this long, and grows to the hour. */
const SPAN_MIN_MS = 300_000;

type Sample = Schemas["Sample"];
type Series = [label: string, value: (sample: Sample) => number];

const rate =
  (count: (sample: Sample) => number) =>
  (sample: Sample): number =>
    (count(sample) * 1000) / sample.length_ms;
const decimal = (value: number): string => value.toLocaleString("en-US", { maximumFractionDigits: value < 10 ? 1 : 0 });
const endMs = (sample: Sample): number => Date.parse(sample.end);

const CHARTS: { title: string; format: (value: number) => string; series: Series[] }[] = [
  {
    title: "Requests",
    format: (value) => `${decimal(value)}/s`,
    series: [
      ["All", rate((it) => it.requests)],
      ["Failed", rate((it) => it.errors)],
    ],
  },
  {
    title: "Traffic",
    format: (value) => `${bytes(value)}/s`,
    series: [
      ["In", rate((it) => it.bytes_in)],
      ["Out", rate((it) => it.bytes_out)],
    ],
  },
  { title: "Used on disks", format: bytes, series: [["Used", (it) => it.used_bytes]] },
  { title: "To repair or move", format: bytes, series: [["Waiting", (it) => it.missing_bytes]] },
];

function Chart({ samples, title, format, series }: (typeof CHARTS)[number] & { samples: Sample[] }): JSX.Element {
  const [pointed, setPointed] = useState<Sample>();
  const last = Math.max(...samples.map(endMs));
  const first = Math.max(
    Math.min(...samples.map((it) => endMs(it) - it.length_ms), last - SPAN_MIN_MS),
    last - HOUR_MS,
  );
  const top = Math.max(...series.flatMap(([, value]) => samples.map(value)));
  const x = (ms: number): number => Math.max((100 * (ms - first)) / (last - first), 0);
  const points = (value: Series[1]): [number, number][] =>
    samples.flatMap((it, index) =>
      (index ? [endMs(it)] : [endMs(it) - it.length_ms, endMs(it)]).map((ms): [number, number] => [
        x(ms),
        39 - (37 * value(it)) / (top || 1),
      ]),
    );
  const point = (event: PointerEvent & { currentTarget: Element }): void => {
    const box = event.currentTarget.getBoundingClientRect();
    setPointed(samples.find((it) => x(endMs(it)) >= (100 * (event.clientX - box.left)) / box.width));
  };
  const shown = pointed ?? samples.at(-1);
  return (
    <figure class="card chart">
      <figcaption>
        <strong>{title}</strong>
        {series.map(([label, value], index) => (
          <small class={`series-${index}`}>
            {label} {shown && format(value(shown))}
          </small>
        ))}
      </figcaption>
      <svg
        viewBox="0 0 100 40"
        preserveAspectRatio="none"
        aria-hidden="true"
        onPointerMove={point}
        onPointerLeave={() => setPointed(undefined)}
      >
        <path class="grid" d="M0 2h100M0 20.5h100M0 39h100" />
        {series.map(([, value], index) => (
          <g class={`series-${index}`}>
            <polygon points={`${points(value)[0]?.[0]},39 ${points(value).join(" ")} 100,39`} />
            <polyline points={points(value).join(" ")} />
          </g>
        ))}
        {pointed && <path class="cursor" d={`M${x(endMs(pointed))} 0v40`} />}
      </svg>
      <div class="axis">
        <small>{clock(first)}</small>
        <small>{pointed ? `at ${clock(endMs(pointed))}` : `peak ${format(top)}`}</small>
        <small>{clock(last)}</small>
      </div>
    </figure>
  );
}

function Table({ samples }: { samples: Sample[] }): JSX.Element {
  const [isOpen, setOpen] = useState(false);
  const columns = CHARTS.flatMap(({ title, format, series }) =>
    series.map(([label, value]) => ({
      title: series.length > 1 ? `${title}: ${label.toLowerCase()}` : title,
      format,
      value,
    })),
  );
  return (
    <details onToggle={(event) => setOpen(event.currentTarget.open)}>
      <summary>As a table</summary>
      {isOpen && (
        <div class="card scrolling" tabIndex={0} role="region" aria-label="Figures">
          <table>
            <Columns titles={["Time", ...columns.map(({ title }) => `>${title}`)]} />
            <tbody>
              {[...samples].reverse().map((sample) => (
                <tr>
                  <td>{new Date(sample.end).toLocaleTimeString()}</td>
                  {columns.map(({ format, value }) => (
                    <td class="number">{format(value(sample))}</td>
                  ))}
                </tr>
              ))}
            </tbody>
          </table>
        </div>
      )}
    </details>
  );
}

export function Charts(): JSX.Element {
  const loaded = useLoad(async () => (await call(api.GET("/v1/admin/figures"))).samples, [], 10_000);
  const [oldest] = loaded.data ?? [];
  const isShort = oldest && Date.now() - endMs(oldest) < HOUR_MS - SPAN_MIN_MS;
  return (
    <Section
      title="The last hour"
      actions={
        isShort && (
          <span class="muted">Since {clock(endMs(oldest) - oldest.length_ms)}, when this master began to lead</span>
        )
      }
    >
      <Show loaded={loaded} isPart>
        {(samples) =>
          samples.length ? (
            <>
              <div class="charts">
                {CHARTS.map((chart) => (
                  <Chart samples={samples} {...chart} />
                ))}
              </div>
              <Table samples={samples} />
            </>
          ) : (
            <p class="card padded muted">
              The leading master has just begun to count. The first figures come within a minute.
            </p>
          )
        }
      </Show>
    </Section>
  );
}
