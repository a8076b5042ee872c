"""Whether the masters of an archive have the same state after they have applied their logs again.

A master that applies a stored command differently serves on, until the masters compare digests. They do so at every 64th entry of the log, every
five seconds (master/src/server/state_digests.rs), so a check has to write that far and wait for it.
"""

import time

from fill import done
from onward import Differs
from servers import PAUSE, wait

# Past two of the places that masters compare.
ENTRIES = 129
COMPARISONS = "cairn_master_state_comparisons_total"
# Release 0.2.0 does not count its comparisons. In this time it begins and ends one.
COMPARISON_SECONDS = 7
HEALTH_SECONDS = 120


def applied(s):
    """The last entry that each master has applied."""
    return {node: s.metric(node, "cairn_master_applied_entries") for node in s.ready}


def all_apply(s, entry):
    wait(f"all masters apply entry {entry:.0f}", 60, lambda: min(applied(s).values()) >= entry)


class Comparison:
    """Writes the entries when it is made. Do something else before `finds_no_difference`, which then need not wait."""

    def __init__(self, s):
        self.s = s
        try:
            before = max(applied(s).values())
            s.run("mb", "entries")
            for _ in range(ENTRIES):
                done(s.http("PUT", "/v1/objects/entries/file", body=b"an entry"))
            all_apply(s, before + ENTRIES)
            self.written, self.counts = time.monotonic(), {node: s.metric(node, COMPARISONS) for node in s.ready}
        finally:
            # It names the cause if a request has failed because a master ended.
            self.none_differs()

    def finds_no_difference(self):
        wait("every master compares its state with the others", 60, self.have_compared, PAUSE)
        self.none_differs()

    def ends_well(self):
        end = time.monotonic() + HEALTH_SECONDS
        while (health := self.s.http("GET", "/v1/admin/status").json().get("health")) != "good":
            self.none_differs()
            if time.monotonic() > end:
                raise Differs(f"its health is {health}: {self.s.records('alarm', 'admin', 'status')}")
            time.sleep(PAUSE)
        self.none_differs()

    def have_compared(self):
        self.none_differs()
        if None in self.counts.values():
            return time.monotonic() > self.written + COMPARISON_SECONDS
        # The first one may have begun before the entries were applied.
        return all(self.s.metric(node, COMPARISONS) >= count + 2 for node, count in self.counts.items())

    def none_differs(self):
        for node, process in self.s.processes.items():
            with open(self.s.log(node), errors="replace") as log:
                if errors := [line.strip() for line in log if "ERROR" in line and "digest" in line]:
                    raise Differs(f"{node} has logged {errors[0]}")
            if process.poll() is not None:
                raise Differs(f"{node} has ended with {process.returncode}")
