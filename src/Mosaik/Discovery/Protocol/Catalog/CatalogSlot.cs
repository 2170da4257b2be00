using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Discovery.Protocol.Catalog;

/// <summary>
/// The catalog's mutable state for one peer. All fields are combined in one object to save memory, because a process may host many nodes
/// that each need a slot for every peer. Times are wall-clock milliseconds.
/// </summary>
internal sealed class CatalogSlot(PeerId id) : IIntrusiveNode<CatalogSlot>
{
    public PeerId Id { get; } = id;

    /// <summary>The signed entry. A slot never also has an unsigned entry, which is an entry that the application inserted.</summary>
    public SignedPeerEntry? Signed { get; set; }

    public UnsignedPeer? Unsigned { get; set; }

    /// <summary>
    /// The signed or unsigned entry. Null if the entry was removed but the slot is still referenced by <see cref="ExpiryHeap"/>.
    /// </summary>
    public PeerEntry? Entry => Signed?.Entry ?? Unsigned?.Entry;

    /// <summary>When the entry was last received. <see cref="ReceiveOrderList"/> maintains this value and the list links.</summary>
    public long ReceivedMs { get; set; }

    /// <summary>
    /// The observed keep-alive interval: the shorter of the last two intervals between updates of the signed entry. Zero until two
    /// intervals have been observed.
    /// </summary>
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

    /// <summary>
    /// Compares slots by peer id. It lets a HashSet of slots be searched by id, which avoids storing each id again as a dictionary key.
    /// </summary>
    public sealed class IdComparer : IEqualityComparer<CatalogSlot>, IAlternateEqualityComparer<PeerId, CatalogSlot>
    {
        public bool Equals(CatalogSlot? x, CatalogSlot? y) => x?.Id == y?.Id;

        public int GetHashCode(CatalogSlot slot) => slot.Id.GetHashCode();

        public bool Equals(PeerId id, CatalogSlot slot) => slot.Id == id;

        public int GetHashCode(PeerId id) => id.GetHashCode();

        public CatalogSlot Create(PeerId id) => new(id);
    }
}
