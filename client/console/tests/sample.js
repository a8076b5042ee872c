// A store with a little of everything, to be looked at.

import { randomBytes } from "node:crypto";

export async function fillWithSamples(stage) {
  for (const name of ["backups", "design", "logs", "website"]) await stage.bucket(name);
  await stage.request("PATCH", "/v1/buckets/website", { public: ["public/"] });
  await stage.request("PATCH", "/v1/buckets/backups", { quota_bytes: 2 ** 26 });
  await stage.put("backups", "postgres/monday.dump", randomBytes(9e6));
  await stage.put("logs", "gateway.log", "GET /index.html 200\n".repeat(4e5));
  await stage.put("website", "public/index.html", "<h1>Hello</h1>");
  const notes =
    "# Launch\n\n- Final logo in brand/\n- Price list goes to print on Friday\n- Photos need a second look\n";
  const names = ["brand/logo.ai", "brand/colours.ase", "photos/roof.raw", "photos/hall.raw", "drafts/flyer.indd"];
  names.push("Annual report.pdf", "Floor plan.dwg", "Price list.xlsx", "Storyboard.key", "Trailer.mov");
  for (const [index, name] of names.entries()) await stage.put("design", name, randomBytes(31_337 * (index + 1) ** 2));
  await stage.put("design", "Notes.md", "# Launch\n");
  await stage.request("PUT", "/v1/buckets/design/snapshots/before-launch");
  await stage.put("design", "Notes.md", notes);
  await stage.request("PUT", "/v1/buckets/design/file-tags?key=Notes.md", { tags: { team: "brand" } });
  await stage.put("design", "Press release.docx", randomBytes(48_000));
  await stage.put("design", "photos/garden.raw", randomBytes(2e6));
  await stage.file("DELETE", "design", "Price list.xlsx");
  await stage.request("POST", "/v1/shares", { bucket: "design", key: "Annual report.pdf", expires_seconds: 604800 });
  await stage.key("nightly backup", "backups=read,write,list");
}
