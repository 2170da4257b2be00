using Mosaik.Groups.Driver.Telling;

namespace Mosaik.Groups.Driver;

// Statistics for monitoring. Any thread may read them.
internal sealed partial class GroupDriver
{
    public GroupStatistics Account => _context.Account;

    /// <summary>The size of the log in bytes, or 0 if the log is not in memory.</summary>
    public long LogBytes => (_parts.Log as InMemoryLogStore)?.Size ?? 0;
}
