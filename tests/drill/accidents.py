"""What goes wrong, and what people do to a cluster on purpose."""

import shutil
import signal
import time
from dataclasses import dataclass, field

from machines import Finding, quoted, until

HOUR = 3600


@dataclass
class Round:
    """What one or two accidents share."""

    room: object
    files: object
    operator: object
    dice: object
    # The machines that do not serve for the moment, and the disks that are lost or away.
    nodes_hit: set = field(default_factory=set)
    disks_hit: set = field(default_factory=set)
    copies: dict = field(default_factory=dict)

    def any_machine(self):
        return self.dice.choice([machine for machine in self.room.present() if machine in self.copies])

    def any_disk(self, machine):
        return self.dice.choice(machine.disks)

    def hit(self, machine, what):
        """Cuts its power, for the moment."""
        machine.stop()
        self.nodes_hit.add(machine)
        self.room.tell(f"ACCIDENT {machine.name}: {what}")
        return machine

    def take_copies(self, needed):
        """Of every machine, as a snapshot of its file systems would be. `needed`: whether an accident will use them."""
        for machine in self.room.present():
            self.copies[machine] = machine.folder / "snapshot"
            shutil.rmtree(self.copies[machine], ignore_errors=True)
            if needed:
                machine.process.send_signal(signal.SIGSTOP)
                self.copies[machine].mkdir()
                self.room.shell(f"cp -a --sparse=always {' '.join(map(quoted, [machine.data, *machine.disks]))} {quoted(self.copies[machine])}")
                machine.process.send_signal(signal.SIGCONT)


def empty(folder):
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir(mode=0o700)


def power_cut(round):
    round.hit(round.any_machine(), "loses power").off_until = time.monotonic() + round.dice.choice([0, 3, 10])


def power_cut_of_all(round):
    for machine in round.room.present():
        round.hit(machine, "loses power").off_until = time.monotonic() + round.dice.choice([0, 0, 4])


def long_pause(round):
    """Writes miss the node."""
    pause(round, [15])


def pause(round, seconds=(2, 8)):
    machine = round.any_machine()
    if machine.runs():
        machine.paused_until = time.monotonic() + round.dice.choice(seconds)
        machine.process.send_signal(signal.SIGSTOP)
        round.nodes_hit.add(machine)
        round.room.tell(f"ACCIDENT {machine.name}: is paused")


def lose_disk(round):
    machine = round.any_machine()
    disk = round.any_disk(machine)
    round.hit(machine, f"disk {disk.name} is lost, and an empty one is in its place")
    empty(machine.elsewhere.get(disk, disk))
    round.disks_hit.add(disk)


def unmount_disk(round):
    machine = round.any_machine()
    unmount(round, machine, round.any_disk(machine))


def unmount_all_disks(round):
    machine = round.any_machine()
    for disk in machine.disks:
        unmount(round, machine, disk)


def unmount(round, machine, disk):
    round.hit(machine, f"starts without disk {disk.name} mounted")
    if disk not in machine.elsewhere and disk.exists():
        machine.elsewhere[disk] = machine.set_aside(disk)
        disk.mkdir(mode=0o700)


def swap_disks(round):
    """Within a machine, or between two."""
    one, other = round.any_machine(), round.any_machine()
    first, second = one.disks[0], other.disks[-1]
    if first == second or one.elsewhere or other.elsewhere or not (first.exists() and second.exists()):
        return
    round.hit(one, f"has disk {second.name} of {other.name} in place of {first.name}")
    round.hit(other, "and the reverse")
    aside = one.set_aside(first)
    second.rename(first)
    aside.rename(second)
    if one is not other:
        one.elsewhere[first], other.elsewhere[second] = second, first


def lose_state(round, machine, folder):
    round.hit(machine, f"{folder.name} is lost")
    shutil.rmtree(folder, ignore_errors=True)
    machine.lacks_state = True


def lose_data_directory(round):
    machine = round.any_machine()
    lose_state(round, machine, machine.data)


def lose_master(round):
    machine = round.any_machine()
    lose_state(round, machine, machine.data / "master")


def lose_all_masters(round):
    whole = round.dice.random() < 0.5
    for machine in round.room.present():
        lose_state(round, machine, machine.data if whole else machine.data / "master")


def lose_machine(round):
    machine = round.hit(round.any_machine(), "is lost with all that it had")
    for folder in [machine.data, *(machine.elsewhere.get(disk, disk) for disk in machine.disks)]:
        empty(folder)
    machine.is_gone = machine.lacks_state = True


def roll_data_directory_back(round):
    machine = round.hit(round.any_machine(), "its data directory is rolled back")
    shutil.rmtree(machine.data, ignore_errors=True)
    shutil.copytree(round.copies[machine] / "data", machine.data)
    machine.lacks_state = True


def roll_disk_back(round):
    machine = round.any_machine()
    disk = round.dice.choice([disk for disk in machine.disks if (round.copies[machine] / disk.name).exists()])
    round.hit(machine, f"disk {disk.name} is rolled back")
    place = machine.elsewhere.get(disk, disk)
    shutil.rmtree(place, ignore_errors=True)
    shutil.copytree(round.copies[machine] / disk.name, place)
    round.disks_hit.add(disk)


def move_clock(round):
    machine, seconds = round.any_machine(), round.dice.choice([-1, 1]) * round.dice.choice([2, 3 * 7 * 24]) * HOUR
    machine.set_clock(round.room.time_offset + seconds)
    round.room.tell(f"ACCIDENT {machine.name}: its clock jumps by {seconds} s")


def move_all_clocks(round):
    """As after a suspend: the new time is the right one."""
    round.room.time_offset += round.dice.choice([2, 3 * 7 * 24]) * HOUR
    for machine in round.room.present():
        machine.set_clock(round.room.time_offset)
    round.room.tell(f"ACCIDENT all clocks jump to {round.room.time_offset} s")


def fill(round):
    round.room.tell("ACCIDENT files are stored until one is refused")
    round.files.end_load()
    until(lambda: not all(round.files.store(1 << 20) for _ in range(10)), "the disks are full", 600)


def add_node(round):
    round.room.new_machine(round.room.must("cairn admin join-token create")).start()


def add_disk(round):
    machine = round.any_machine()
    machine.stop(signal.SIGTERM)
    machine.disks.append(machine.folder / f"new-{time.monotonic_ns() % 1000}")
    machine.start()
    until(machine.is_ready, "a node starts with one more disk")


def drain_node(round):
    round.room.must(f"cairn admin node drain {round.any_machine().name}")


def drain_disk(round):
    machine = round.any_machine()
    done = round.room.type(f"cairn admin disk drain {machine.name} {round.any_disk(machine).name}")
    if done.returncode not in (0, 5, 6):
        raise Finding(done.stderr)


def rotate_key(round):
    while (done := round.room.type("cairn admin cluster-key rotate")).returncode:
        if "Try again in a minute" not in done.stderr or round.room.typed.count("cairn admin cluster-key rotate") > 20:
            raise Finding(done.stderr)
        time.sleep(5)
    round.operator.rotates = True


# They need a cluster that works, so they come first in a round; the accident then meets them half done.
OPERATIONS = [add_node, add_disk, drain_node, drain_disk, rotate_key, fill]
ROLLBACKS = [roll_data_directory_back, roll_disk_back]
ACCIDENTS = [
    *[power_cut, power_cut_of_all, pause, long_pause, move_clock, move_all_clocks],
    *[lose_disk, unmount_disk, unmount_all_disks, swap_disks, lose_data_directory, lose_master, lose_all_masters, lose_machine],
    *ROLLBACKS,
]
NODES_MIN = {lose_machine: 3, drain_node: 4}


def choose(dice, nodes):
    """One or two, in the order in which they happen."""
    order = [kind for kind in OPERATIONS + ACCIDENTS if nodes >= NODES_MIN.get(kind, 1)]
    return sorted(dice.sample(order, dice.choice([1, 2, 2])), key=order.index)
