"""The test of the drill: mends that a program with seeded bugs leaves out, the case that has to notice, and what it has to find."""

BUGS = {
    "restore-without-disks": ("1:lose_data_directory", "the restore fails"),
    "found-beside-old-disks": ("1:lose_data_directory", "has founded another cluster"),
    "advise-erase": ("1:add_disk+roll_disk_back", "advice to erase"),
    "hide-failed-disks": ("3:unmount_disk", "good while a disk is away"),
    "no-round-after-absence": ("3:long_pause", "the health is good, and the audit is not"),
    "overstate-survival": ("1:lose_disk", "are on no disk"),
}
