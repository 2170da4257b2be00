using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Messages;

namespace Mosaik.Groups.Protocol.Sync;

/// <summary>
/// Members that were away for a short time fetch entries from a retained tail of the log, all others the state
/// (docs/protocol/groups.md#snapshots).
/// </summary>
internal sealed class StateScheme(IStateStore store) : ISyncScheme
{
    private readonly TermHistory _terms = TermHistory.Since(LogCursor.Zero);

    /// <summary>Committed entries that are kept.</summary>
    public int TailEntries { get; init; } = 100_000;

    /// <summary>Their bytes.</summary>
    public long TailBytes { get; init; } = 64L * 1024 * 1024;

    /// <inheritdoc/>
    public bool KeepsHistory => false;

    /// <inheritdoc/>
    public ISnapshotStore State => store;

    /// <inheritdoc/>
    public ISyncProvider CreateProvider(ISyncHost host)
    {
        _terms.ResetTo(TermHistory.Since(LogCursor.Zero));
        return new StateProvider(host, store, new RetainedTail(host, TailEntries, TailBytes, host.Settings.MaxBufferedBytes), _terms);
    }

    /// <inheritdoc/>
    public ISyncCatchUp CreateCatchUp(ISyncHost host, BondView leader, in AppendEntries first) =>
        new StateCatchUp(host, store, _terms, leader, first);
}
