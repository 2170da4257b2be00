/* Gives a process the socket buffers of a default Linux kernel, whose net.core.rmem_max and wmem_max are 212,992 bytes.
 * Those settings belong to the whole machine, so eng/lib/as-user preloads this library instead of changing them. */
#include <string.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

enum { usual_limit = 212992 };

int setsockopt(int fd, int level, int option, const void *value, socklen_t length)
{
    int size;
    if (level == SOL_SOCKET && (option == SO_RCVBUF || option == SO_SNDBUF) && length == sizeof size) {
        memcpy(&size, value, sizeof size);
        size = size < usual_limit ? size : usual_limit;
        value = &size;
    }
    return (int)syscall(SYS_setsockopt, fd, level, option, value, length);
}
