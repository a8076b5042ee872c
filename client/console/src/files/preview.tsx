// What a file looks like. Stored files never run: only raster images and media go to an element, and all else is shown as text or not at all.

import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { linkTo, send } from "../api";
import { bytes } from "../format";
import { useLoad } from "../load";
import { Show } from "../ui/states";

const TEXT_MAX_BYTES = 32 * 1024;
const IMAGE_MAX_BYTES = 50 * 1024 ** 2;

/** The beginning of a file, if that is text. */
async function beginning(path: string, type: string): Promise<string | null> {
  const response = await send(`${path}&as-stored`, { headers: { Range: `bytes=0-${TEXT_MAX_BYTES - 1}` } });
  const data = new Uint8Array(await response.arrayBuffer());
  const encoding =
    data[0] === 0xff && data[1] === 0xfe
      ? "utf-16le"
      : data[0] === 0xfe && data[1] === 0xff
        ? "utf-16be"
        : /charset="?(iso-8859-1|latin1|windows-1252)\b/i.test(type)
          ? "windows-1252"
          : "utf-8";
  const text = new TextDecoder(encoding).decode(data, { stream: true });
  return text.includes("\0") || text.startsWith("%PDF") || text.split("\ufffd").length > text.length / 10 + 2
    ? null
    : text;
}

const NONE = <p class="muted">No preview. Download the file to open it.</p>;

interface PreviewProps {
  path: string;
  name: string;
  type: string;
  size: number;
  /** Changes with the content. */
  tag: string;
}

/** S3 clients often store a file without a type. Its name tells then. */
function kindOf({ name, type }: PreviewProps): "image" | "video" | "audio" | undefined {
  const isUntyped = /^$|\/octet-stream/i.test(type);
  const is = (types: RegExp, names: RegExp): boolean => (isUntyped ? names.test(name) : types.test(type));
  if (is(/^image\/(png|jpeg|gif|webp|avif|bmp)\b/i, /\.(png|jpe?g|gif|webp|avif|bmp)$/i)) return "image";
  if (is(/^video\//i, /\.(mp4|m4v|webm|mov)$/i)) return "video";
  return is(/^audio\//i, /\.(mp3|m4a|wav|ogg|opus|flac)$/i) ? "audio" : undefined;
}

function Text({ path, type, size, tag }: PreviewProps): JSX.Element {
  return (
    <Show loaded={useLoad(() => beginning(path, type), [path, tag])} isPart>
      {(text) =>
        text === null ? (
          NONE
        ) : (
          <>
            <pre class="preview" tabIndex={0} role="region" aria-label="Content">
              {text}
            </pre>
            {size > TEXT_MAX_BYTES && <small>The first {bytes(TEXT_MAX_BYTES)}.</small>}
          </>
        )
      }
    </Show>
  );
}

export function Preview(props: PreviewProps): JSX.Element {
  const [{ path, size, tag }, kind] = [props, kindOf(props)];
  const [failed, setFailed] = useState<string>();
  // The fragment is not sent, and keeps the browser from showing what it has of an earlier version.
  const shared = { class: "preview", src: `${linkTo(path)}#${encodeURIComponent(tag)}`, onError: () => setFailed(tag) };
  if (size === 0) return <p class="muted">The file is empty.</p>;
  if (failed === tag) return NONE;
  if (kind === "image") return size > IMAGE_MAX_BYTES ? NONE : <img alt="Preview" {...shared} />;
  if (kind === "video") return <video controls preload="metadata" {...shared} />;
  if (kind === "audio") return <audio controls preload="metadata" {...shared} />;
  return <Text {...props} />;
}
