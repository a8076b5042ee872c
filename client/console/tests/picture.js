// Makes the picture of README: `picture.js FILE`.

import { fillWithSamples } from "./sample.js";
import { onCluster, see } from "./support.js";

await onCluster("--nodes 1 --disks 6", async (stage) => {
  await fillWithSamples(stage);
  const page = await stage.open({ at: "/files/design?file=Notes.md", viewport: { width: 1440, height: 820 } });
  await page.getByRole("slider").fill("11");
  for (const text of ["deleted since", "Restore this file", "on every master"]) await see(page, text);
  await page.screenshot({ path: process.argv[2] });
})();
