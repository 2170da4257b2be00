using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Messages;

namespace Mosaik.Groups.Protocol.Sync;

/// <summary>
/// Catch-up for state machines that support snapshots. A member that is slightly behind fetches the retained log entries, and a member that
/// is further behind fetches a snapshot (docs/protocol/groups.md#snapshots).
/// </summary>
internal sealed class StateScheme(IStateStore store) : ISyncScheme
{
    // The last index of each term, which survives log compaction. The sending side (provider) and the receiving side (catch-up) share it.
    private readonly TermHistory _terms = TermHistory.Create(LogCursor.Zero);

    public int MaxRetainedEntries { get; init; } = 100_000;

    public long MaxRetainedBytes { get; init; } = 64L * 1024 * 1024;

    public ISnapshotStore SnapshotStore => store;

    public SyncProvider CreateProvider(ISyncHost host)
    {
        _terms.ResetTo(TermHistory.Create(LogCursor.Zero));
        return new StateProvider(host, store, new RetainedTail(host, MaxRetainedEntries, MaxRetainedBytes, host.Settings.MaxBufferedBytes), _terms);
    }

    public CatchUp CreateCatchUp(ICatchUpHost host, BondView leader, in AppendEntries first) =>
        new StateCatchUp(host, store, _terms, leader, first);
}
