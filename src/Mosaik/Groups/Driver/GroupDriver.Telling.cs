using Mosaik.Groups.Driver.Telling;

namespace Mosaik.Groups.Driver;

// For those who watch the network. From any thread.
internal sealed partial class GroupDriver
{
    public GroupStatistics Account => _context.Account;

    /// <summary>The size of the log; 0 where it is not in memory.</summary>
    public long LogBytes => (_parts.Log as InMemoryLogStore)?.Size ?? 0;
}
