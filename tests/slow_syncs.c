/* Preloaded, it makes the servers of Cairn sync as on a busy disk: up to 20 ms each time, and one time in thirty up to 600 ms.
   That holds up one thread while the others go on, which stopping a process does not. Other programs are left alone. */
#define _GNU_SOURCE
#include <stdbool.h>
#include <string.h>
#include <sys/random.h>
#include <sys/syscall.h>
#include <unistd.h>

static bool is_server;

/* glibc gives constructors the arguments of main. */
__attribute__((constructor)) static void find_role(int count, char **arguments) {
    const char *roles[] = {"server", "master", "chunkserver"};
    for (size_t role = 0; count > 1 && role < sizeof roles / sizeof *roles; role++) {
        is_server |= strcmp(arguments[1], roles[role]) == 0;
    }
}

static int slowly(long call, int file) {
    unsigned dice[2];
    if (is_server && getrandom(dice, sizeof dice, 0) == sizeof dice) usleep(dice[0] % (dice[1] % 30 ? 20000 : 600000));
    return syscall(call, file);
}

int fsync(int file) { return slowly(SYS_fsync, file); }

int fdatasync(int file) { return slowly(SYS_fdatasync, file); }
