using System.Buffers;
using Mosaik.Groups.Driver.Calls;
using Mosaik.Groups.Protocol.Calls;
using Mosaik.Groups.Protocol.Raft.Leading;
using Mosaik.Postcard.Layouts;
using Mosaik.Primitives;

namespace Mosaik.Groups;

// Calls in a group whose members run different releases.
public partial class Group<TCommand, TQuery, TResult>
{
    /// <summary>
    /// Activates a feature level permanently. Releases that do not support it can then no longer join
    /// the group or open its directory. Call it before each use of a new feature: it completes synchronously if the level is active.
    /// </summary>
    /// <param name="level">The level, which this node's state machine must support.</param>
    /// <param name="cancellationToken">Cancels the wait. The level may still be activated.</param>
    /// <exception cref="GroupOfflineException">
    /// A member does not support the level, or a voter or the leader was missing for 15 seconds. In the latter case the level may still be activated.
    /// </exception>
    /// <exception cref="NotSupportedException">The group uses <see cref="Safety.Available"/>, which always has level 1.</exception>
    internal async ValueTask ActivateFeatureLevelAsync(int level, CancellationToken cancellationToken = default)
    {
        ThrowIfDisposed();
        ArgumentOutOfRangeException.ThrowIfLessThan(level, 1);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(level, _instance.Machine.MaxLevel);
        if (level > Math.Max(1, Status.Core.ActiveLevel))
            await RequestLevelAsync(level, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>The layout that covers the releases of all bonded members; null if none has sent one, or if they are incompatible.</summary>
    internal async ValueTask<Layout?> GetPeerLayoutAsync()
    {
        List<Layout> layouts = [];
        await Loop.InvokeAsync(() => (layouts = [.. _driver.PeerLayouts]).Count > 0).ConfigureAwait(false);
        return layouts.Aggregate(layouts.FirstOrDefault(), static (all, next) => all?.FindConflict(next) is null ? all?.Merge(next) : null);
    }

    /// <summary>
    /// The error for commands that some member cannot read; null if all can. A member that cannot decode a committed command stops, and one
    /// that ignores a part of it diverges.
    /// </summary>
    private GroupOfflineException<TCommand>? FindPendingUpgrade(ReadOnlySpan<TCommand> commands)
    {
        if (_driver.Context.Layouts is not { Members: { HasGaps: true } members })
            return null;
        var bytes = new ArrayBufferWriter<byte>();
        foreach (var command in commands)
        {
            bytes.ResetWrittenCount();
            CommandEncoder.Encode(_instance.Machine.Commands, command, bytes);
            if (members.FindUnknown(bytes.WrittenSpan) is { } unknown)
                return new(Id, commands.ToArray(), OfflineOutcome.NotSubmitted, OfflineReason.UpgradePending, null, unknown);
        }

        return null;
    }

    private async Task RequestLevelAsync(int level, CancellationToken cancellationToken)
    {
        if (Options.Safety == Safety.Available)
            throw new NotSupportedException($"The group {Id:N} cannot activate feature level {level} without a quorum. Set Replicas, or use Safety.Majority.");
        var deadline = _groups.Context.Now + RetrySettings.DefaultTimeout;
        LevelObstacle? obstacle = null;
        while (_groups.Context.Now < deadline)
        {
            cancellationToken.ThrowIfCancellationRequested();
            await Loop.InvokeAsync(() => (obstacle = _driver.RequestLevel(level)) is null).ConfigureAwait(false);

            // A node that is still catching up may find the level active, although an older member is connected to it.
            if (obstacle is { NeedsUpgrade: true } && IsOnline)
                break;
            try
            {
                await GroupCondition.On(When.Status, status => status.Core.ActiveLevel >= level)
                    .WaitAsync(Options.Consensus.HeartbeatInterval, cancellationToken).ConfigureAwait(false);
                return;
            }
            catch (TimeoutException)
            {
                // The leader drops a request that it cannot carry out immediately, so the request is repeated.
            }
        }

        var (reason, detail) = IsOnline
            ? (OfflineReason.UpgradePending, obstacle?.Reason ?? $"the leader has not activated feature level {level}; it may be connected to an older member")
            : (OfflineReason.NoLeader, MissingVoters);
        if (Status.Core.ActiveLevel < level)
            throw new GroupOfflineException<TCommand>(Id, [], OfflineOutcome.NotSubmitted, reason, null, detail);
    }

    private MosaikDecodeException? FindQueryConflict() => Leader is { } leader && _driver.Context.Layouts?.Members.FindQueryConflict(leader) is { } conflict
        ? new MosaikDecodeException($"the leader {leader:N} cannot answer strong queries of this node, because {conflict}", 0)
        : null;
}
