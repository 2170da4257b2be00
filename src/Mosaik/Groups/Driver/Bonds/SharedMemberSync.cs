using Mosaik.Discovery;
using Mosaik.Groups.Driver.Definitions;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Groups.Driver.Bonds;

/// <summary>
/// Runs the catalog exchanges that the <see cref="MemberDiscoveryCheck"/> of each new group needs. A catalog grows with the number of groups, so
/// one exchange per group would have quadratic cost. A node with many groups therefore shares and paces the exchanges. Thread-safe.
/// </summary>
internal sealed class SharedMemberSync
{
    private static readonly TimeSpan IntervalPerGroup = TimeSpan.FromMilliseconds(1);

    private readonly Lock _lock = new();
    private volatile Exchange? _latest;

    /// <summary>The number of exchanges that have started.</summary>
    public long Count => _latest?.Number ?? 0;

    /// <summary>Returns whether an exchange that started after the group was opened succeeds, or null if the group must ask again later.</summary>
    /// <param name="context">The group.</param>
    /// <param name="peer">The peer to exchange catalogs with.</param>
    /// <param name="earlierCount">The <see cref="Count"/> when the group was opened.</param>
    /// <param name="retryAt">When to ask again if the result is null.</param>
    public Completion<bool>? TryJoin(GroupContext context, PeerId peer, long earlierCount, out TimeSpan retryAt)
    {
        var (groupCount, discovery) = (context.NodeContext.Definitions.Count, context.Discovery.Driver);
        var result = new Completion<bool>(context.Scheduler);
        retryAt = default;
        lock (_lock)
        {
            if (groupCount > DefinitionRegistry.MaxUnbatchedGroups && _latest is { } latest)
            {
                if (latest.Number > earlierCount && latest.Peer == peer && latest.LocalEntry.Groups.Contains(context.GroupId))
                    return latest.Result;
                retryAt = latest.StartedAt + (groupCount * IntervalPerGroup);
                if (context.Now < retryAt)
                    return null;
            }

            _latest = new(Count + 1, peer, context.Now, discovery.Local.Entry, result);
        }

        discovery.StartBackgroundTask(() => RunAsync(context.Discovery, peer, result));
        return result;
    }

    private static async Task RunAsync(NetworkDiscovery discovery, PeerId peer, Completion<bool> result)
    {
        try
        {
            await discovery.SyncIgnoringClockSkewAsync(peer, CancellationToken.None).ConfigureAwait(false);
            result.TrySetResult(true);
        }
        catch (Exception error) when (error is MosaikException or OperationCanceledException)
        {
            // Discovery has logged the cause. The groups bootstrap after their bootstrap delay instead.
        }
        finally
        {
            result.TrySetResult(false);
        }
    }

    private sealed record Exchange(long Number, PeerId Peer, TimeSpan StartedAt, PeerEntry LocalEntry, Completion<bool> Result);
}
