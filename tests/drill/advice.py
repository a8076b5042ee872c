"""An operator who does what Cairn says, and nothing else.

It reads the last error of a node that ends or waits, the answer of `cairn admin status`, and the alarms. Beyond that it knows what a person at the
machines knows: what is lost for good, where a disk lies, and what time it is. Commands are typed as they are printed.
"""

import json
import re
import shutil
import signal
import time

from files import BUCKET
from machines import Finding, by_type, quoted

# No message may say this: it cannot know where the last replica is.
ERASE = re.compile(r"\b(empty|erase|wipe|format|delete) (the|its|this|that) (data )?(director|disk)", re.IGNORECASE)
# The same message leads to the same action only after so many seconds.
PATIENCE = 15
# A cluster that nobody touches for so long has come as far as it will.
QUIET_MAX = 100
# Seconds for which a node may start before it is taken to wait for something.
START_MAX = 10
# How long `good` may be out of date (docs/monitoring.md), and a margin.
GOOD_LAGS = 7


def printed(text, beginning):
    """The command in a message that begins so."""
    found = re.search(rf"`({beginning}[^`]*)`|: ({beginning}.*?)(?: and start this node again|$)", text)
    if not found:
        raise Finding(f"no command `{beginning}` in: {text}")
    return found[1] or found[2]


class NoBackupLeft(Exception):
    """The masters were lost together with more disks than the cluster said it survives."""


def comes_to_serve(machine):
    deadline = time.monotonic() + START_MAX
    while not machine.is_ready() and time.monotonic() < deadline:
        time.sleep(0.2)
    return machine.is_ready()


class Operator:
    def __init__(self, room, files):
        self.room, self.files = room, files
        self.voters, self.rotates, self.acted, self.lost_at = [], False, {}, 0
        # The former masters after a restore, and the files whose bytes an accident has destroyed.
        self.to_vote, self.destroyed, self.has_gone_back = [], set(), False
        self.last_seen, self.may_lack_backups = "", False

    def note_voters(self):
        masters = self.room.records("admin master ls").get("master", [])
        self.voters = [self.room.named(master["name"]) for master in masters if master["role"] in ("leader", "voter")] or self.voters
        for voter in self.voters:
            voter.lacks_state = False

    def masters_are_lost(self):
        return 2 * sum(not machine.lacks_state for machine in self.voters) <= len(self.voters)

    def obey(self, rules, text, machine=None):
        """Acts by the first rule that fits a message. Returns whether one does."""
        if ERASE.search(text):
            raise Finding(f"advice to erase: {text}")
        for pattern, act in rules:
            if found := re.search(pattern, text):
                key, now = (pattern, found.groups(), machine), time.monotonic()
                if self.acted.get(key, 0) > now:
                    return True
                journal = len(self.room.journal)
                disturbed = self.room.disturbed
                self.room.tell(f"{machine.name if machine else 'status'} says: {text}")
                if act(self, machine or (found.groups() and self.room.named(found["node"])), text) is not False:
                    self.acted[key] = time.monotonic() + PATIENCE
                    return True
                del self.room.journal[journal:]
                self.room.disturbed = disturbed
        return False

    def tend_machines(self):
        """Power returns, and systemd starts what has ended."""
        for machine in self.room.present():
            now = time.monotonic()
            if machine.paused_until is not None and machine.paused_until < now:
                machine.process.send_signal(signal.SIGCONT)
                machine.paused_until = None
                self.room.tell(f"{machine.name} continues")
            if machine.process is not None and not machine.is_ready():
                if machine.lacks_state and "a new cluster; its first access key" in machine.last_log():
                    raise Finding(f"{machine.name} has founded another cluster")
                complaints = machine.complaints()
                if not any(self.obey(IN_LOGS, text, machine) for text in complaints[:2]) and machine.process and not machine.runs():
                    self.room.tell(f"{machine.name} has ended: {complaints[:1]}")
                if machine.process is not None and not machine.runs():
                    machine.process, machine.off_until = None, now + 2
            if machine.process is None and not machine.is_gone and machine.off_until < now:
                machine.start()

    def recover(self, seconds=300):
        """Returns when the cluster says `good`, and nothing has happened for longer than that may be out of date."""
        deadline = time.monotonic() + seconds
        while time.monotonic() < deadline and (time.monotonic() < self.room.disturbed + QUIET_MAX or "some minutes at most" in self.last_seen):
            self.tend_machines()
            asked, asking = time.monotonic(), self.room.begin("cairn --json admin status")
            # The command waits for masters, and the operator has other things to do.
            while asking.poll() is None and time.monotonic() < deadline:
                time.sleep(0.2)
                self.tend_machines()
            asking.kill()
            status = by_type(asking.communicate()[0])
            said = [error["message"] for error in status.get("error", [])] + [alarm["alarm"] for alarm in status.get("alarm", [])]
            health = status.get("cluster", [{}])[0].get("health")
            self.last_seen = f"{health} {said}"
            any(self.obey(IN_STATUS, text) and self.room.disturbed > asked for text in said)
            if health and self.room.disturbed < asked:
                self.finish_chores(status)
            all_serve = all(machine.is_ready() and machine.paused_until is None for machine in self.room.present())
            if health == "good" and self.room.disturbed + GOOD_LAGS < asked:
                if not all_serve:
                    raise Finding("the health is good while a node does not serve")
                has_drained = any("disk drain" in line for line in self.room.typed)
                if not has_drained and any(machine.elsewhere for machine in self.room.present()):
                    raise Finding("the health is good while a disk is away")
                if not self.rotates:
                    return
            time.sleep(0.7)
        raise Finding(f"the cluster does not come back: {self.last_seen}")

    def finish_chores(self, status):
        """What the manual says is to follow `disk drain` and `cluster-key rotate`."""
        for volume in status.get("volume", []):
            machine = self.room.named(volume["node"])
            disk = machine.folder / volume["label"]
            is_drained = volume["state"] == "retired" and not any(
                (other["node"], other["label"]) == (volume["node"], volume["label"]) and other["state"] != "retired" for other in status["volume"]
            )
            if is_drained and disk in machine.disks and not volume["fault"] and not machine.is_gone and len(machine.disks) > 1:
                self.room.tell(f"disk {disk.name} of {machine.name} is retired, and is thrown away")
                machine.stop(signal.SIGTERM)
                machine.disks.remove(disk)
        if self.rotates:
            key = self.room.records("admin cluster-key status").get("cluster_key", [None])[0]
            old = (self.room.folder / "cluster.key").read_bytes()
            new = [machine for machine in self.files.serving() if not machine.lacks_state and (machine.data / "cluster.key").read_bytes() != old]
            if key and key["rotating"] and not key["missing"]:
                self.room.type("cairn admin cluster-key retire --now")
            elif key and not key["rotating"] and new:
                self.room.keep_cluster_key(new[0])
                self.rotates = False

    # What follows is done because a message says so. False: the message offers it for another case.

    def restore(self, _machine, _text):
        """As `cairn master restore --help` and the lines that it prints have it."""
        if not self.masters_are_lost():
            return False
        room = self.room
        self.files.end_load()
        for machine in room.present():
            self.put_disks_back(machine, "")
        machine, *others = sorted(room.present(), key=lambda machine: machine not in self.voters)
        for each in room.present():
            each.stop(signal.SIGTERM)
            if (each.data / "master").exists():
                each.set_aside(each.data / "master")
            self.give_cluster_key(each, "")
            each.join = [] if each is machine else [machine.url]
        for each in others:
            each.start()
        options = [f"--disk {quoted(disk)}" for disk in machine.disks if (disk / "volume.identity").exists()]
        options += [f"--from-chunkservers {other.url}" for other in others]
        time.sleep(2 if others else 0)
        done = room.type(f"cairn master restore --data {quoted(machine.data)} {' '.join(options)}", on=machine)
        if done.returncode:
            raise NoBackupLeft() if self.may_lack_backups else Finding(f"the restore fails: {done.stderr}")
        self.files.go_back_to(int(re.search(r"from stamp (\d+)", done.stdout)[1]), 0 if self.may_lack_backups else self.lost_at)
        self.voters, machine.lacks_state, machine.token = [machine], False, None
        self.to_vote, self.has_gone_back = others, True
        machine.start()
        return True

    def give_cluster_key(self, machine, _text):
        machine.stop(signal.SIGTERM)
        if not (machine.data / "cluster.key").exists():
            machine.data.mkdir(mode=0o700, exist_ok=True)
            shutil.copy(self.room.folder / "cluster.key", machine.data)
        machine.join = [other.url for other in self.room.present() if other is not machine]
        machine.token = None

    def give_token(self, machine, _text):
        """To a machine that lost its data directory before its disks knew the cluster."""
        if machine.token or self.masters_are_lost():
            return False
        nodes = self.room.records("admin node ls").get("node", [])
        is_known = any(node["name"] == machine.name and node["state"] != "removed" for node in nodes)
        done = self.room.type(f"cairn --json admin node replace {machine.name}" if is_known else "cairn admin join-token create")
        if done.returncode == 0:
            machine.set_token(json.loads(done.stdout.splitlines()[0])["token"] if is_known else done.stdout)
            machine.lacks_state = False
            self.to_vote = [other for other in self.to_vote if other is not machine]
        return True

    def put_disks_back(self, machine, _text):
        if not machine.elsewhere:
            return False
        machine.stop(signal.SIGTERM)
        for disk, place in list(machine.elsewhere.items()):
            del machine.elsewhere[disk]
            aside = machine.set_aside(disk)
            other = next((other for other in self.room.machines if other.elsewhere.get(place) == disk), None)
            if other:
                other.stop(signal.SIGTERM)
                del other.elsewhere[place]
            place.rename(disk)
            if other:
                aside.rename(place)
        return True

    def declare_new_disk(self, machine, text):
        if self.put_disks_back(machine, text):
            return
        machine.stop(signal.SIGTERM)
        for part in text.split("; "):
            if "touch " in part:
                self.room.type(printed(part, "touch "))

    def help_to_start(self, machine, text):
        """The log counts only if the node does not come to serve: else the status has to name the disk."""
        return not comes_to_serve(machine) and self.declare_new_disk(machine, text)

    def take_disks_in(self, machine, text):
        """Without a restart, if the node comes to serve and none of its disks is in another machine."""
        is_swapped = any(place in other.disks for place in machine.elsewhere.values() for other in self.room.machines)
        if is_swapped or not comes_to_serve(machine):
            self.declare_new_disk(machine, text)
            return
        for disk in machine.disks:
            if quoted(disk / "new-disk") in text:
                if place := machine.elsewhere.pop(disk, None):
                    machine.set_aside(disk)
                    place.rename(disk)
                # All disks of a drill are on one file system.
                added = self.room.type(f"{printed(text, 'cairn admin disk add')} {machine.name} {quoted(disk)} --force")
                if "start the node again" in added.stderr:
                    machine.stop(signal.SIGTERM)
                    if not place:
                        self.room.type(printed(added.stderr.splitlines()[0], "touch "))
                    return

    def replace_disk(self, machine, text):
        machine.stop(signal.SIGTERM)
        if images := re.findall(r"`(touch [^`]*/old-image'?)`", text):
            for command in images:
                self.room.type(command)
            return
        for disk in machine.disks:
            if quoted(disk / "new-disk") in text:
                machine.set_aside(disk)
                disk.mkdir(mode=0o700)
        self.declare_new_disk(machine, text)

    def replace_master(self, machine, _text):
        if self.masters_are_lost():
            return False
        if self.room.type(f"cairn admin master remove {machine.name}").returncode == 0:
            self.voters = [voter for voter in self.voters if voter is not machine]
            machine.stop(signal.SIGTERM)
        if machine.lacks_state and (machine.data / "master").exists():
            machine.stop(signal.SIGTERM)
            machine.set_aside(machine.data / "master")
        machine.join = [other.url for other in self.room.present() if other is not machine]
        return True

    def let_vote(self, machine, text):
        if not machine.is_ready() or machine in self.to_vote:
            return False
        if self.room.type(printed(text, "cairn admin master add")).returncode == 0:
            machine.lacks_state = False
        return True

    def replace_node(self, machine, text):
        if not machine.is_gone or "-replaced" in text:
            return False
        done = self.room.type(printed(text, "cairn admin node replace").replace("cairn", "cairn --json", 1))
        if done.returncode == 0:
            self.room.new_machine(json.loads(done.stdout.splitlines()[0])["token"], machine.name)
        return True

    def unplug(self, machine, text):
        machine.stop(signal.SIGTERM)
        machine.is_gone, machine.disks = True, []
        self.room.type(printed(text, "cairn admin node rm"))

    def add_node(self, _machine, _text):
        if not all(machine.is_ready() for machine in self.room.present()):
            return False
        self.room.new_machine(self.room.must("cairn admin join-token create"))
        return True

    def resume_collection(self, _machine, text):
        """The last steps of a restore."""
        for machine in list(self.to_vote):
            if machine.is_ready() and self.room.type(f"cairn admin master add {machine.name}").returncode == 0:
                machine.lacks_state = False
                self.to_vote.remove(machine)
        if self.to_vote:
            return False
        self.room.type(printed(text, "cairn admin audit"))
        self.room.type(printed(text, "cairn admin collect resume"))
        return True

    def run_collection(self, _machine, text):
        """It is right after a restore, which has cost files their names."""
        return self.has_gone_back and self.room.type(printed(text, "cairn admin collect run"))

    def narrow_the_code(self, _machine, text):
        self.room.type(printed(text, "cairn admin code set"))

    def set_clocks(self, _machine, _text):
        wrong = [machine for machine in self.room.present() if machine.clock != self.room.time_offset]
        for machine in wrong:
            machine.set_clock(self.room.time_offset)

    def enlarge_disks(self, machine, _text):
        machine.stop(signal.SIGTERM)
        machine.disk_mib *= 2

    def add_disks(self, _machine, _text):
        for machine in self.room.present():
            machine.stop(signal.SIGTERM)
            machine.disks.append(machine.folder / f"more-{len(self.room.journal)}")

    def upload_again(self, _machine, text):
        """Only files whose bytes are really gone: to send others again would hide that Cairn does not find them."""
        listed = self.room.records(printed(text, "cairn admin damaged").removeprefix("cairn ")).get("damaged", [])
        names = {file["key"] for file in listed if file["bucket"] == BUCKET}
        for name in names & self.destroyed:
            self.files.store(self.files.known[name].size, name)
        self.room.typed.append("cairn admin damaged")
        # Nobody was told that these were stored.
        for name in names - self.files.known.keys():
            self.room.type(f"cairn rm --now cairn://{BUCKET}/{name}")


IN_LOGS = [
    (r"cairn master restore", Operator.restore),
    (r"put it back there|--require-data says that it must", Operator.put_disks_back),
    (r"put a copy of cluster\.key into it", Operator.give_cluster_key),
    (r"put another disk or directory in its place", Operator.replace_disk),
    (r"If this is a new disk", Operator.help_to_start),
    (r"--join-token FILE is needed", Operator.give_token),
    (r"cairn admin master remove", Operator.replace_master),
]
IN_STATUS = [
    (r"cairn master restore", Operator.restore),
    (r"disk .+? of (?P<node>\S+) is out of service.*put another disk or directory in its place", Operator.replace_disk),
    (r"disk .+? of (?P<node>\S+) is out of service.*If this is a new disk", Operator.take_disks_in),
    (r"disk \S+ of (?P<node>\S+) is nearly full", Operator.enlarge_disks),
    (r"node (?P<node>\S+) runs, and its master does not answer", lambda self, machine, text: machine.lacks_state and self.replace_master(machine, text)),
    (r"node (?P<node>\S+) could be one", Operator.let_vote),
    (r"node (?P<node>\S+) is silent.*node replace", Operator.replace_node),
    (r"node (?P<node>\S+) is (drained: it can be unplugged|silent, and the others have all)", Operator.unplug),
    (r"add a node$", Operator.add_node),
    (r"^the disks are \d+ % full.*add a disk", Operator.add_disks),
    (r"convert to a narrower code", Operator.narrow_the_code),
    (r"collection is paused", Operator.resume_collection),
    (r"collection on \S+ stopped", Operator.run_collection),
    (r"clock.*set it right", Operator.set_clocks),
    (r"^damaged: ", Operator.upload_again),
]
