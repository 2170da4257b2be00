using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Discovery.Protocol.Catalog;

/// <summary>
/// The catalog's mutable state for one peer. It is a single object to save memory, since every node in a process has one per peer.
/// </summary>
internal sealed class CatalogPlace(PeerId id) : IChained<CatalogPlace>
{
    public PeerId Id { get; } = id;

    /// <summary>The signed entry. At most one of this and <see cref="Unsigned"/> is set.</summary>
    public SignedPeerEntry? Signed { get; set; }

    public UnsignedPeer? Unsigned { get; set; }

    /// <summary>The signed or unsigned entry. Null if it was removed and only the expiry heap still references the slot.</summary>
    public PeerEntry? Entry => Signed?.Entry ?? Unsigned?.Entry;

    /// <summary>When the entry was last received. <see cref="ReceiptOrder"/> maintains this value and the list links.</summary>
    public long ReceivedMs { get; set; }

    /// <summary>The shorter of the signed entry's last two refresh intervals; zero until there have been two.</summary>
    public long PaceMs { get; private set; }

    /// <summary>Whether the peer's next keep-alive is overdue.</summary>
    public bool IsOverdue { get; set; }

    public CatalogPlace? Previous { get; set; }

    public CatalogPlace? Next { get; set; }

    /// <summary>The time of the next expiry check, or <see cref="long.MaxValue"/> for none. <see cref="ExpiryHeap"/> maintains it.</summary>
    public long WatchedMs { get; set; } = long.MaxValue;

    private long LastIntervalMs { get; set; }

    /// <summary>Records a refresh of the signed entry. Call it before <see cref="ReceivedMs"/> is updated.</summary>
    public void NoteInterval(long nowMs)
    {
        var interval = nowMs - ReceivedMs;
        PaceMs = Math.Min(interval, LastIntervalMs);
        LastIntervalMs = interval;
    }

    /// <summary>Compares slots by peer id and supports lookup by id, so that the table need not store ids a second time.</summary>
    public sealed class ById : IEqualityComparer<CatalogPlace>, IAlternateEqualityComparer<PeerId, CatalogPlace>
    {
        public bool Equals(CatalogPlace? x, CatalogPlace? y) => x?.Id == y?.Id;

        public int GetHashCode(CatalogPlace place) => place.Id.GetHashCode();

        public bool Equals(PeerId id, CatalogPlace place) => place.Id == id;

        public int GetHashCode(PeerId id) => id.GetHashCode();

        public CatalogPlace Create(PeerId id) => new(id);
    }
}
