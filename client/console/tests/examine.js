// A page under axe-core, in both themes and at two sizes. With CAIRN_SCREENSHOTS=DIRECTORY a picture of each is kept.

import { join } from "node:path";
import axe from "axe-core";
import { dialog } from "./support.js";

export const SIZES = { wide: { width: 1280, height: 800 }, narrow: { width: 360, height: 740 } };

/** `isBrief`: only narrow and light. */
export async function examine(stage, page, name, isBrief = false) {
  await page.locator(".skeleton").first().waitFor({ state: "detached" });
  await page.evaluate(`window.axe || (() => { ${axe.source} })(); 0`);
  for (const [size, viewport] of Object.entries(isBrief ? { narrow: SIZES.narrow } : SIZES)) {
    for (const colorScheme of isBrief ? ["light"] : ["light", "dark"]) {
      await page.setViewportSize(viewport);
      await page.emulateMedia({ colorScheme, reducedMotion: "reduce" });
      const findings = await page.evaluate(async () => [
        ...(await window.axe.run({ resultTypes: ["violations"] })).violations.flatMap(({ id, nodes }) =>
          nodes.map(({ html, failureSummary }) => `${id}: ${html} ${failureSummary}`),
        ),
        ...[...document.querySelectorAll("html, main, dialog")]
          .filter((it) => it.scrollWidth > it.clientWidth)
          .map((it) => `${it.tagName} scrolls sideways`),
      ]);
      const label = `${name}-${size}-${colorScheme}`;
      stage.faults.push(...findings.map((finding) => `${label}: ${finding}`));
      const kept = process.env.CAIRN_SCREENSHOTS;
      if (kept) await page.screenshot({ path: join(kept, `${label}.png`), fullPage: !(await dialog(page).count()) });
    }
  }
  await page.setViewportSize(SIZES.wide);
}
