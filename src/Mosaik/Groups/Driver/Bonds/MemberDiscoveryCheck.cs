using Mosaik.Discovery.Protocol.Catalog;
using Mosaik.Primitives;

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
    private bool _isExchangeStarted;
    private bool _isExchangeComplete;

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
        if (!_isExchangeStarted)
        {
            _isExchangeStarted = true;
            var discovery = context.Discovery.Driver;
            // Pick the gossip neighbor with the lowest id, or any known peer if there is no neighbor.
            var peer = discovery.Neighbors.DefaultIfEmpty(catalog.SignedEntries.Keys.First()).Min();
            discovery.StartBackgroundTask(() => ExchangeCatalogsAsync(peer));
        }

        return Volatile.Read(ref _isExchangeComplete);
    }

    // Rust nodes have none of the .NET protocol extensions, and never join a group that requires a quorum.
    private bool MayHaveRustMembers(CatalogState catalog) =>
        context.Options.DisablesExtensions || (!context.RequiresQuorum && catalog.SignedEntries.Values.Any(static peer => peer.Entry.IsRustPeer));

    // A direct exchange does not depend on the speed of gossip. If two nodes join concurrently and exchange catalogs with the same peer or
    // with each other, the node that exchanges later learns about the other node.
    private async Task ExchangeCatalogsAsync(PeerId peer)
    {
        try
        {
            await context.Discovery.SyncIgnoringClockSkewAsync(peer, CancellationToken.None).ConfigureAwait(false);
            Volatile.Write(ref _isExchangeComplete, true);
            context.Loop.Wake();
        }
        catch (Exception error) when (error is MosaikException or OperationCanceledException)
        {
            // Discovery has logged the cause. The group bootstraps after its bootstrap delay instead.
        }
    }
}
