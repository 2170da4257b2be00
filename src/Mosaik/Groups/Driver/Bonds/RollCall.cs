using Mosaik.Discovery.Protocol.Catalog;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver.Bonds;

/// <summary>
/// Finds out whether the catalog names all members of a group that has not begun (docs/protocol/groups.md#a-new-group). It belongs to the
/// group's loop.
/// </summary>
internal sealed class RollCall(GroupContext context)
{
    private bool _hasAsked;
    private bool _isAnswered;

    /// <summary>When it is worth another look, though nothing has happened.</summary>
    public TimeSpan? NextDeadline { get; private set; }

    /// <summary>Nobody needs to know just now.</summary>
    public void Pause() => NextDeadline = null;

    /// <summary>Whether it does. If not, the loop is woken when that may have changed.</summary>
    public bool IsComplete(CatalogState catalog)
    {
        var left = context.Discovery.Driver.Contacts.TimeLeft();
        NextDeadline = left > TimeSpan.Zero ? context.Now + left : null;
        if (left != TimeSpan.Zero || MayRustCome(catalog))
            return false;
        if (catalog.Signed.IsEmpty)
            return true;
        if (!_hasAsked)
        {
            _hasAsked = true;
            var discovery = context.Discovery.Driver;
            var peer = discovery.Neighbors.DefaultIfEmpty(catalog.Signed.Keys.First()).Min();
            discovery.Start(() => AskAsync(peer));
        }

        return Volatile.Read(ref _isAnswered);
    }

    private bool MayRustCome(CatalogState catalog) =>
        context.Options.IsPlain || (!context.CountsVoters && catalog.Signed.Values.Any(static peer => peer.Entry.IsPlain));

    // Of two that join at once and ask the same peer, or each other, the later one hears of the other, however slow gossip is.
    private async Task AskAsync(PeerId peer)
    {
        try
        {
            await context.Discovery.MeetAsync(peer, CancellationToken.None).ConfigureAwait(false);
            Volatile.Write(ref _isAnswered, true);
            context.Loop.Wake();
        }
        catch (Exception error) when (error is MosaikException or OperationCanceledException)
        {
            // Discovery has logged why. The group begins when its bootstrap delay is over.
        }
    }
}
