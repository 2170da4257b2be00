using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Discovery.Protocol.Catalog;

/// <summary>
/// The catalog's mutable state for one peer. It is a single object to save memory, since every node in a process has one per peer.
/// </summary>
internal sealed class CatalogSlot(PeerId id) : IIntrusiveNode<CatalogSlot>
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
    public long RefreshIntervalMs { get; private set; }

    /// <summary>Whether the peer's next keep-alive is overdue.</summary>
    public bool IsOverdue { get; set; }

    public CatalogSlot? Previous { get; set; }

    public CatalogSlot? Next { get; set; }

    /// <summary>The time of the next expiry check, or <see cref="long.MaxValue"/> for none. <see cref="ExpiryHeap"/> maintains it.</summary>
    public long ExpiryCheckMs { get; set; } = long.MaxValue;

    private long LastIntervalMs { get; set; }

    /// <summary>Records a refresh of the signed entry. Call it before <see cref="ReceivedMs"/> is updated.</summary>
    public void RecordRefresh(long nowMs)
    {
        var interval = nowMs - ReceivedMs;
        RefreshIntervalMs = Math.Min(interval, LastIntervalMs);
        LastIntervalMs = interval;
    }

    /// <summary>Compares slots by peer id and supports lookup by id, so that the table need not store ids a second time.</summary>
    public sealed class ById : IEqualityComparer<CatalogSlot>, IAlternateEqualityComparer<PeerId, CatalogSlot>
    {
        public bool Equals(CatalogSlot? x, CatalogSlot? y) => x?.Id == y?.Id;

        public int GetHashCode(CatalogSlot slot) => slot.Id.GetHashCode();

        public bool Equals(PeerId id, CatalogSlot slot) => slot.Id == id;

        public int GetHashCode(PeerId id) => id.GetHashCode();

        public CatalogSlot Create(PeerId id) => new(id);
    }
}
