using Mosaik.Discovery.Protocol.Catalog;
using Mosaik.Waiting;

namespace Mosaik.Groups.Driver.Bonds;

/// <summary>
/// A new group normally delays its first election, so that its members can find each other. This class decides whether the catalog (this
/// node's list of peers) already has all members, so that the delay can be cut short (docs/protocol/groups.md#a-new-group).
/// </summary>
/// <remarks>
/// The catalog counts as complete once the node has finished its initial peer discovery, and has then exchanged catalogs with one peer, if it
/// has any. A group that may include nodes of the Rust implementation keeps the full delay. Used only on the group's event loop.
/// </remarks>
internal sealed class MemberDiscoveryCheck(GroupContext context)
{
    private readonly long _earlierExchangeCount = context.NodeContext.MemberSync.Count;
    private Completion<bool>? _exchange;

    /// <summary>When to check again if no event wakes the loop earlier.</summary>
    public TimeSpan? NextDeadline { get; private set; }

    public void ClearDeadline() => NextDeadline = null;

    /// <summary>Returns whether the catalog lists all members. If not, the loop is woken when the result may have changed.</summary>
    public bool IsComplete(CatalogState catalog)
    {
        // The time left for the initial peer discovery. It is null, meaning unlimited, while peers are configured but no catalog has arrived.
        var remaining = context.Discovery.Driver.InitialSync.GetRemainingTime();
        NextDeadline = remaining > TimeSpan.Zero ? context.Now + remaining : null;
        if (remaining != TimeSpan.Zero || MayHaveRustMembers(catalog))
            return false;
        if (catalog.SignedEntries.IsEmpty)
            return true; // there are no peers
        _exchange ??= JoinExchange(catalog);
        return _exchange is not null && _exchange.TryGetResult(out var hasSucceeded) && hasSucceeded;
    }

    // Rust nodes have none of the .NET protocol extensions, and never join a group that requires a quorum.
    private bool MayHaveRustMembers(CatalogState catalog) =>
        context.Options.DisablesExtensions || (!context.RequiresQuorum && catalog.SignedEntries.Values.Any(static peer => peer.Entry.IsRustPeer));

    // A direct exchange does not depend on the speed of gossip. If two nodes join concurrently and exchange catalogs with the same peer or
    // with each other, the node that exchanges later learns about the other node.
    private Completion<bool>? JoinExchange(CatalogState catalog)
    {
        // Pick the gossip neighbor with the lowest id, or any known peer if there is no neighbor.
        var discovery = context.Discovery.Driver;
        var peer = discovery.Neighbors.DefaultIfEmpty(catalog.SignedEntries.Keys.First()).Min();
        if (context.NodeContext.MemberSync.TryJoin(context, peer, _earlierExchangeCount, out var retryAt) is not { } exchange)
        {
            NextDeadline = retryAt;
            return null;
        }

        discovery.StartBackgroundTask(async () =>
        {
            if (await exchange.WaitAsync(CancellationToken.None).ConfigureAwait(false))
                context.Loop.Wake();
        });
        return exchange;
    }
}
