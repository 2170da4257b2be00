using Mosaik.Discovery.Protocol.Catalog;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver.Bonds;

/// <summary>
/// Determines whether the discovery catalog (this node's list of peers) already has all members of a new group, so that the group can
/// bootstrap early (docs/protocol/groups.md#a-new-group). That is assumed once discovery's initial waiting period has ended and this node
/// has then exchanged catalogs with one peer, if it has any. A group that may have Rust members never bootstraps early.
/// Used only on the group's event loop.
/// </summary>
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
        var remaining = context.Discovery.Driver.InitialSync.GetRemainingTime(); // zero: ended; null: still waiting, without a deadline
        NextDeadline = remaining > TimeSpan.Zero ? context.Now + remaining : null;
        if (remaining != TimeSpan.Zero || MayHaveRustMembers(catalog))
            return false;
        if (catalog.SignedEntries.IsEmpty)
            return true;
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
