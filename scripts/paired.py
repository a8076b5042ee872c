"""Compares two systems that were loaded in turn, for scripts/bench.

paired.py FIRST SECOND: files with the lines of `cairn --json bench`, in the order of the rounds.
The ratio is the geometric mean of the ratios within each round, with its 95 % interval by resampling the rounds.
"""

import json
import random
import statistics
import sys
from pathlib import Path

FIELDS = {"p99_ms": "p99 in ms", "p50_ms": "median in ms", "ops_per_second": "operations/s"}
RESAMPLES = 4000


def figures(path: Path, phase: str, field: str) -> list[float]:
    lines = [line for line in map(json.loads, path.read_text().splitlines()) if line["type"] == "bench"]
    if errors := sum(line["errors"] for line in lines):
        sys.exit(f"{path.stem}: {errors} requests failed")
    return [line[field] for line in lines if line["phase"] == phase]


def interval(ratios: list[float]) -> tuple[float, float]:
    draw = random.Random(0)
    means = sorted(statistics.geometric_mean(draw.choices(ratios, k=len(ratios))) for _ in range(RESAMPLES))
    return means[RESAMPLES // 40], means[-RESAMPLES // 40]


def main() -> None:
    paths = [Path(name) for name in sys.argv[1:3]]
    print(f"| | {paths[0].stem} | {paths[1].stem} | ratio | 95 % interval |\n|---|---|---|---|---|")
    for phase in ("put", "get"):
        for field, name in FIELDS.items():
            first, second = (figures(path, phase, field) for path in paths)
            ratios = [a / b for a, b in zip(first, second, strict=True)]
            low, high = interval(ratios)
            medians = f"{statistics.median(first):.1f} | {statistics.median(second):.1f}"
            print(f"| {phase.upper()}, {name} | {medians} | {statistics.geometric_mean(ratios):.2f} | {low:.2f} to {high:.2f} |")


if __name__ == "__main__":
    main()
