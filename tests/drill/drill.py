#!/usr/bin/env python3
"""Random accidents on real clusters under load, and an operator who obeys every message. The program is that of CAIRN_BIN."""

import argparse
import os
import pathlib
import random
import shutil
import subprocess
import sys
import tempfile
import time
import traceback
from concurrent.futures import ThreadPoolExecutor

import accidents
import table
from advice import NoBackupLeft, Operator
from bugs import BUGS
from files import BUCKET, SIZES, Files
from machines import Finding, Room

HERE = pathlib.Path(__file__).resolve().parent
ROUNDS = 2


def run_round(room, files, operator, dice, kinds):
    round = accidents.Round(room, files, operator, dice)
    room.tell(f"ROUND {' + '.join(kind.__name__ for kind in kinds)}")
    copied = time.monotonic()
    round.take_copies(any(kind in accidents.ROLLBACKS for kind in kinds))
    files.begin_load(100)
    time.sleep(1)
    for kind in kinds:
        if kind in accidents.OPERATIONS:
            kind(round)
    operator.note_voters()
    stored = [name for name, file in list(files.known.items()) if file.acknowledged < time.monotonic() - 3]
    # Afterwards a stripe may lack the fragment that has its name.
    files.without_bytes()
    promise = room.records("admin status")["cluster"][0]
    operator.lost_at = time.monotonic()
    for kind in kinds:
        if kind not in accidents.OPERATIONS:
            kind(round)
    if accidents.roll_data_directory_back in kinds and operator.masters_are_lost():
        # Nobody is left who knows more (docs/semantics.md).
        files.end_load()
        files.known = {name: file for name, file in files.known.items() if file.acknowledged < copied}
        stored, operator.has_gone_back = list(files.known), True
    operator.destroyed = files.without_bytes()
    operator.may_lack_backups = len(round.disks_hit) > (promise["survives_disks"] or 0)
    if round.nodes_hit and len(round.nodes_hit) <= (promise["survives_nodes"] or 0):
        files.check(dice.sample(stored, min(len(stored), 10)), f'after "survives {promise["survives"]}"')
    lost = operator.destroyed.intersection(stored)
    if lost and not operator.may_lack_backups and not any(machine.is_gone for machine in round.nodes_hit):
        raise Finding(f'after "survives {promise["survives"]}", {sorted(lost)[:5]} are on no disk')
    operator.recover()
    files.end_load()
    audit = room.shell("cairn admin audit")
    if audit.returncode:
        raise Finding(f"the health is good, and the audit is not: {audit.stdout[-1500:]} {audit.stderr}")
    files.check(list(files.known), "in the end")


def run(room, code, seed, nodes, script):
    """`script`: the accidents of one round, instead of random ones."""
    dice = random.Random(seed)
    files = Files(room, random.Random(seed))
    operator = Operator(room, files)
    # Frequent backups have most files; with rare ones, a restore depends on the log.
    room.options = dice.choice([[], ["--backup-pause", "5"]]) + ["--code", code]
    try:
        room.found(nodes or dice.choice([1, 3, 3, 5]))
        room.must(f"cairn mb {BUCKET}")
        for size in SIZES * 3:
            files.store(size)
        operator.recover()
        for _ in range(1 if script else ROUNDS):
            run_round(room, files, operator, dice, script or accidents.choose(dice, len(room.present())))
    except NoBackupLeft:
        room.tell("ROUND none, since the backups were on the lost disks")
    finally:
        files.end_load()
        room.close()


def must_find(wanted, *arguments):
    """The same with a program that has a bug."""
    try:
        run(*arguments)
    except Finding as finding:
        if wanted in str(finding):
            return
        raise
    raise Finding("the bug is not noticed")


def main():
    kinds = {kind.__name__: kind for kind in accidents.OPERATIONS + accidents.ACCIDENTS}
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--first", type=int, default=int(os.environ.get("CAIRN_SEED", "1")), help="the first seed [CAIRN_SEED, or 1]")
    parser.add_argument("--seeds", type=int, default=1, help="how many")
    parser.add_argument("--jobs", type=int, default=3, help="clusters at a time")
    parser.add_argument("--code", default="replicas", choices=["replicas", "auto"], help="how chunks are stored")
    parser.add_argument("--case", action="append", metavar="NODES:KIND[+KIND]", help=f"instead of seeds: {', '.join(kinds)}")
    parser.add_argument("--table", action="store_true", help="instead of seeds: the accidents in the table of docs/administration.md")
    parser.add_argument("--bugs", action="store_true", help="instead of seeds: find the seeded bugs of CAIRN_SEEDED_BIN")
    options = parser.parse_args()
    commands = table.commands_by_case()
    options.case = list(commands) if options.table else options.case

    def scripted(case):
        nodes, names = case.split(":")
        return options.first, int(nodes), [kinds[name] for name in names.split("+")]

    runs = [(f"--first {seed}", None, seed, None, None) for seed in range(options.first, options.first + options.seeds)]
    if options.case:
        runs = [(f"--case {case}", None, *scripted(case)) for case in options.case]
    if options.bugs:
        runs = [(f"--bugs, {bug}", bug, *scripted(case)) for bug, (case, _) in BUGS.items()]
    top = pathlib.Path(tempfile.mkdtemp(prefix="cairn-drill-"))
    subprocess.run(["cc", "-O2", "-shared", "-fPIC", "-o", top / "clock.so", HERE / "clock.c"], check=True)

    def attempt(chosen):
        title, bug, *arguments = chosen
        program = os.environ["CAIRN_SEEDED_BIN" if bug else "CAIRN_BIN"]
        room = Room(pathlib.Path(tempfile.mkdtemp(dir=top)), program, top / "clock.so", bug)
        try:
            if bug:
                must_find(BUGS[bug][1], room, options.code, *arguments)
            else:
                run(room, options.code, *arguments)
            for command in commands.get(title.removeprefix("--case "), []):
                if not any(line.replace(" --json", "").startswith(command) for line in room.typed):
                    raise Finding(f"the manual says `{command}`, which no message has led to")
        except Exception as error:  # noqa: BLE001 - a fault of the drill itself needs the journal too
            reason = f"FINDING: {error}" if isinstance(error, Finding) else traceback.format_exc()
            print("\n".join([f"drill {title}: FAILED in {room.folder}", *room.journal, reason]), flush=True)
            return False
        rounds = [line.partition("ROUND ")[2] for line in room.journal if "ROUND " in line]
        print(f"drill {title}: passed in {time.monotonic() - room.began:.0f} s: {', '.join(rounds)}", flush=True)
        shutil.rmtree(room.folder)
        return True

    with ThreadPoolExecutor(options.jobs) as pool:
        failed = list(pool.map(attempt, runs)).count(False)
    print(f"drill: {len(runs) - failed} passed, {failed} failed")
    if not failed:
        shutil.rmtree(top)
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
