using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Messages;

namespace Mosaik.Groups.Protocol.Sync;

/// <summary>
/// Catch-up for state machines that support snapshots. A member that is slightly behind fetches the retained log entries, and a member that
/// is further behind fetches a snapshot (docs/protocol/groups.md#snapshots).
/// </summary>
internal sealed class StateScheme(IStateStore store) : ISyncScheme
{
    private readonly TermHistory _terms = TermHistory.Since(LogCursor.Zero);

    public int TailEntries { get; init; } = 100_000;

    public long TailBytes { get; init; } = 64L * 1024 * 1024;

    /// <inheritdoc/>
    public ISnapshotStore State => store;

    /// <inheritdoc/>
    public SyncProvider CreateProvider(ISyncHost host)
    {
        _terms.ResetTo(TermHistory.Since(LogCursor.Zero));
        return new StateProvider(host, store, new RetainedTail(host, TailEntries, TailBytes, host.Settings.MaxBufferedBytes), _terms);
    }

    /// <inheritdoc/>
    public CatchUp CreateCatchUp(ICatchUpHost host, BondView leader, in AppendEntries first) =>
        new StateCatchUp(host, store, _terms, leader, first);
}
