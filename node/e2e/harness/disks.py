"""A disk that hangs or fails on demand. Requires a C compiler, and a dynamically linked binary."""

from pathlib import Path

from .processes import run

FAULTY_FSYNC = """
#include <errno.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

int fsync(int fd) {
    while (access(getenv("STALL_FILE"), F_OK) == 0) usleep(50000);
    if (access(getenv("FULL_FILE"), F_OK) == 0) {
        errno = ENOSPC;
        return -1;
    }
    return syscall(SYS_fsync, fd);
}

int fdatasync(int fd) { return fsync(fd); }
"""


class FaultyDisk:
    """In a process with `environment`, `fsync` blocks while `stall_file` exists, and fails while `full_file` exists."""

    def __init__(self, directory: Path) -> None:
        library = directory / "fsync.so"
        run("cc", "-shared", "-fPIC", "-o", library, "-xc", "-", typed=FAULTY_FSYNC)

        self.stall_file = directory / "stall"
        self.full_file = directory / "full"
        self.environment = {"LD_PRELOAD": str(library), "STALL_FILE": str(self.stall_file), "FULL_FILE": str(self.full_file)}
