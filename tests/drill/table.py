"""Which test runs each row of the table of accidents in docs/administration.md."""

import pathlib
import re

TOP = pathlib.Path(__file__).resolve().parents[2]

# A case of the drill, or a test of tests/system or of tests/clients.
ROWS = {
    "nothing works, or you do not know what is wrong": "doctor::what_is_wrong_between_here_and_the_servers",
    '"only 1 of 3 masters can be reached"': "3:power_cut_of_all",
    "a machine is lost permanently": "3:lose_machine",
    "a disk has failed": "3:lose_disk",
    "a disk was rolled back": "1:add_disk+roll_disk_back",
    "a disk is not mounted, or is in another machine": "3:swap_disks+unmount_disk",
    "a node's data directory is lost, but not its disks": "3:lose_data_directory",
    "a node's data directory was rolled back": "3:roll_data_directory_back",
    "a single server has lost its data directory": "1:lose_data_directory",
    "a single server's data directory was rolled back": "1:add_disk+roll_data_directory_back",
    "all or most masters are lost": "3:lose_all_masters",
    "files are damaged": "1:lose_disk",
    "the disks are full": "healing::full_disks_take_writes",
    "a node's clock is wrong": "3:move_clock",
    "somebody has left, or a key has leaked": "test_identities.py::test_a_leaver_stops_at_the_next_request",
    "someone may have read `cluster.key`": "3:rotate_key",
    "a new release does not start": "masters::a_cluster_goes_to_this_release",
}


def commands_by_case():
    """The beginnings of the commands that each case has to lead to. Fails for a row without a test."""
    table = (TOP / "docs/administration.md").read_text().partition("| accident | what to do |\n|---|---|\n")[2].partition("\n\n")[0]
    rows = dict(line.strip("| ").split(" | ") for line in table.splitlines())
    assert rows.keys() == ROWS.keys(), f"the manual and {__file__} differ in {rows.keys() ^ ROWS.keys()}"
    commands = {}
    for accident, test in ROWS.items():
        suite, is_test, name = test.partition("::")
        if is_test:
            file, start = (f"clients/{suite}", "def") if suite.endswith(".py") else (f"system/{suite}.rs", "fn")
            assert f"{start} {name}" in (TOP / "tests" / file).read_text(), f"there is no test {test}"
        else:
            commands[test] = re.findall(r"`((?:cairn|touch)(?: [a-z-]+)*)", rows[accident])
    return commands
