using Mosaik.Groups.Driver.Calls;
using Mosaik.Groups.Driver.Reporting;
using Mosaik.Groups.Protocol.Calls;
using Mosaik.Groups.Protocol.Raft.Leading;
using Mosaik.Postcard.Layouts;
using Mosaik.Primitives;

namespace Mosaik.Groups;

// Compatibility checks for groups whose members run different releases, for example during a rolling upgrade.
// - A feature level is a version of the state machine's behavior. The leader activates a level only if the members support it.
// - A layout is the serialization schema of a member's commands, queries and results. Members announce their layouts, so this node can
//   reject a command or query that another member could not decode, before sending it.
public partial class Group<TCommand, TQuery, TResult>
{
    /// <summary>
    /// Permanently activates a feature level (a version of the state machine's behavior). Releases that do not support the level can then
    /// no longer join the group or open the group's directory. Call this method before each use of a new feature; it completes
    /// synchronously if the level is already active.
    /// </summary>
    /// <param name="level">The level, which this node's state machine must support.</param>
    /// <param name="cancellationToken">Cancels the wait. The level may still be activated.</param>
    /// <exception cref="GroupOfflineException">
    /// A member does not support the level, or the leader or a voter whose support is unknown was unreachable for 15 seconds. After such
    /// a timeout, the level may still be activated.
    /// </exception>
    /// <exception cref="NotSupportedException">The group uses <see cref="Safety.Available"/>, which always has level 1.</exception>
    internal async ValueTask ActivateFeatureLevelAsync(int level, CancellationToken cancellationToken = default)
    {
        ThrowIfDisposed();
        ArgumentOutOfRangeException.ThrowIfLessThan(level, 1);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(level, _instance.Machine.MaxFeatureLevel);
        if (level > Math.Max(1, Status.Core.ActiveLevel)) // level 1 is always active
            await RequestLevelAsync(level, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Merges the layouts of all connected members. Returns null if none has announced a layout, or if the layouts conflict.</summary>
    internal async ValueTask<Layout?> GetPeerLayoutAsync()
    {
        var layouts = await EvaluateOnLoopAsync(() => _driver.PeerLayouts.ToList()).ConfigureAwait(false) ?? [];
        var merged = layouts.FirstOrDefault();
        foreach (var layout in layouts)
        {
            if (merged is null || merged.FindConflict(layout, keysMayGrow: true) is not null)
                return null;
            merged = merged.Merge(layout);
        }

        return merged;
    }

    /// <summary>
    /// Returns an exception if some member cannot fully decode the commands, or null if all members can. Such commands must not be
    /// committed: a member that fails to decode a command stops, and a member that ignores part of a command diverges.
    /// </summary>
    private GroupOfflineException<TCommand>? GetUpgradePendingError(ReadOnlySpan<TCommand> commands)
    {
        if (_driver.Context.Layouts is not { Members.HasUndecodableCommands: true } layouts)
            return null;
        var buffer = new LimitedBuffer();
        foreach (var command in commands)
        {
            buffer.Bytes.ResetWrittenCount();
            CommandEncoder.Encode(_instance.Machine.CommandCodec, command, buffer);
            if (layouts.FindRefusal(buffer.Bytes.WrittenSpan) is { } unsupportedPart)
                return new(Id, commands.ToArray(), OfflineOutcome.NotSubmitted, OfflineReason.UpgradePending, assigned: null, unsupportedPart);
        }

        return null;
    }

    private async Task RequestLevelAsync(int level, CancellationToken cancellationToken)
    {
        if (Options.Safety == Safety.Available)
            throw new NotSupportedException(
                $"The group {Id:N} cannot activate feature level {level} without a quorum. Set Replicas, or use Safety.Majority.");
        var deadline = _groups.Context.Now + RetrySettings.DefaultTimeout;
        FeatureLevelBlocker? blocker = null; // the latest known reason why the level cannot be activated
        while (_groups.Context.Now < deadline)
        {
            cancellationToken.ThrowIfCancellationRequested();
            blocker = await EvaluateOnLoopAsync(() => _driver.RequestFeatureLevel(level), fallback: blocker).ConfigureAwait(false);

            // Give up only if this node is online. A node that is still catching up may yet learn that the level is already active, even
            // though it is connected to a member with an older release.
            if (blocker is { NeedsUpgrade: true } && IsOnline)
                break;
            try
            {
                await GroupCondition.Create(When.Status, status => status.Core.ActiveLevel >= level)
                    .WaitAsync(Options.Consensus.HeartbeatInterval, cancellationToken).ConfigureAwait(false);
                return;
            }
            catch (TimeoutException)
            {
                // The leader drops a request that it cannot carry out immediately, so the request is repeated.
            }
        }

        var upgradeDetail = blocker?.Reason ?? $"the leader has not activated feature level {level}; it may be connected to an older member";
        var (reason, detail) = IsOnline
            ? (OfflineReason.UpgradePending, upgradeDetail)
            : (UnavailabilityText.GetRootReason(OfflineReason.NoLeader, Status.Core), MissingVoters);
        if (Status.Core.ActiveLevel < level) // the level may have become active since the last wait
            throw new GroupOfflineException<TCommand>(Id, [], OfflineOutcome.NotSubmitted, reason, assigned: null, detail);
    }

    /// <summary>
    /// Answers a strong query from the local state, because the leader has ignored a part of it. The leader's answer serves as the read
    /// barrier: its position includes every write that was acknowledged before the query began (Raft's ReadIndex).
    /// </summary>
    private async ValueTask<QueryResultAt<TResult>> QueryAfterBarrierAsync(
        TQuery query, LogIndex position, string unknownPart, TimeSpan timeout, CancellationToken cancellationToken)
    {
        try
        {
            // The index alone is not enough: under Safety.Available, an offline member may have a divergent log with the same indexes.
            await GroupCondition.Create(When.Status, status => status.IsOnline && status.Committed.Index >= position)
                .WaitAsync(timeout == Timeout.InfiniteTimeSpan ? timeout : TimeMath.Max(timeout, Options.Consensus.QueryTimeout), cancellationToken)
                .ConfigureAwait(false);
        }
        catch (TimeoutException)
        {
            throw new GroupQueryOfflineException<TQuery>(Id, query, unknownPart);
        }

        return await QueryAsync(query, Consistency.Weak, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Returns an error if this node's query layout is incompatible with that of the leader, which answers strong queries.</summary>
    /// <remarks>A witness that stands in for the leader has the leader's layouts.</remarks>
    private MosaikDecodeException? GetQueryConflictError() =>
        Leader is { } leader
        && _driver.Context.Layouts?.Members.FindQueryConflict(_driver.Status.Current.Core.CutLink?.Witness ?? leader) is { } conflict
            ? new MosaikDecodeException($"the leader {leader:N} cannot answer strong queries of this node, because {conflict}", 0)
            : null;
}
