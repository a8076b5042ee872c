// Icons: strokes on a grid of 24.

import type { JSX } from "preact";

const CIRCLE = "M12 3a9 9 0 1 0 0 18 9 9 0 0 0 0-18";

const PATHS = {
  alert: "M12 4 2.5 20h19zM12 10v4.5M12 17.3v.2",
  bucket: "M4 6.5c0 3 16 3 16 0s-16-3-16 0l2.2 12.3c.5 2.3 11.1 2.3 11.6 0L20 6.5",
  camera: "M3 8h4l2-3h6l2 3h4v11H3zM12 10a3 3 0 1 0 0 6 3 3 0 0 0 0-6",
  check: "m5 12.5 4.5 4.5L19 7.5",
  clock: `${CIRCLE}M12 7.5V12l3 2`,
  close: "m6 6 12 12M18 6 6 18",
  copy: "M9 9h11v11H9zM5 15H4V4h11v1",
  download: "M12 4v11m-4.5-4.5L12 15l4.5-4.5M5 19.5h14",
  edit: "m4 20 1-4.5L16 4.5 19.5 8l-11 11zM14 6.5l3.5 3.5",
  exit: "M10 4H5v16h5M10 12h10m-4-4 4 4-4 4",
  file: "M6 3h8l4.5 4.5V21H6zM13.5 3v5h5",
  folder: "M3 5.5h6.5l2 2.5H21v11H3z",
  good: `${CIRCLE}M8 12.5l2.8 2.8L16 9.5`,
  key: "M8 11.5a4.25 4.25 0 1 0 0 8.5 4.25 4.25 0 0 0 0-8.5M11 12.7l8.5-8.5M16.5 7.2l3 3",
  link: "M10 14l4-4M11 6.5l1.2-1.2a4.5 4.5 0 0 1 6.5 6.5L17.5 13M13 17.5l-1.2 1.2a4.5 4.5 0 0 1-6.5-6.5L6.5 11",
  lock: "M5.5 10.5h13V20h-13zM8.5 10.5V7.5a3.5 3.5 0 0 1 7 0v3",
  people:
    "M9.5 4.5a3.5 3.5 0 1 0 0 7 3.5 3.5 0 0 0 0-7M3 20c0-7 13-7 13 0M16 4.8a3.5 3.5 0 0 1 0 6.4M18.3 15.3c1.7.8 2.7 2.4 2.7 4.7",
  plus: "M12 5v14M5 12h14",
  rotate: "M19.5 14a7.75 7.75 0 1 1-.8-6M19.5 3.5v5h-5",
  search: "M10.5 4a6.5 6.5 0 1 0 0 13 6.5 6.5 0 0 0 0-13M15.2 15.2 20 20",
  server: "M4 4.5h16v6H4zM4 13.5h16v6H4zM7.5 7.5h.2M7.5 16.5h.2",
  theme: `${CIRCLE}M12 3v18M12 8h7.5M12 12h9M12 16h7.5`,
  trash: "M4.5 7h15M9.5 7V4h5v3M6.5 7l1 13h9l1-13",
  undo: "M8.5 5 4 9.5 8.5 14M4 9.5h10.5a5 5 0 0 1 0 10H10",
  upload: "M12 15V4M7.5 8.5 12 4l4.5 4.5M5 19.5h14",
};

export type IconName = keyof typeof PATHS;

export const Icon = ({ name }: { name: IconName }): JSX.Element => (
  <svg class={`icon icon-${name}`} viewBox="0 0 24 24" aria-hidden="true">
    <path d={PATHS[name]} />
  </svg>
);

export const Logo = (): JSX.Element => (
  <svg class="logo" viewBox="0 0 24 24" aria-hidden="true">
    <rect x="8.5" y="2" width="8" height="5.5" rx="2.75" />
    <rect x="4.5" y="9" width="13" height="5.5" rx="2.75" />
    <rect x="2" y="16" width="20" height="6" rx="3" />
  </svg>
);

interface ButtonProps {
  icon?: IconName;
  label: string;
  kind?: "primary" | "danger" | "small" | undefined;
  onClick: () => unknown;
}

export const Button = ({ icon, label, kind, onClick }: ButtonProps): JSX.Element => (
  <button type="button" class={`button ${kind ?? ""}`} onClick={onClick}>
    {icon && <Icon name={icon} />}
    {label}
  </button>
);

export const IconButton = ({ icon, label, onClick }: ButtonProps & { icon: IconName }): JSX.Element => (
  <button type="button" class="icon-button" aria-label={label} title={label} onClick={onClick}>
    <Icon name={icon} />
  </button>
);
