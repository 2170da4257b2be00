using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Discovery.Protocol.Catalog;

/// <summary>
/// All that the owner of the catalog has of one peer, in one object: there are as many as peers, in each of many nodes
/// of a process.
/// </summary>
internal sealed class CatalogPlace(PeerId id) : IChained<CatalogPlace>
{
    public PeerId Id { get; } = id;

    /// <summary>Its signed entry; at most one of the two.</summary>
    public SignedPeerEntry? Signed { get; set; }

    /// <summary>Its unsigned entry.</summary>
    public UnsignedPeer? Unsigned { get; set; }

    /// <summary>The entry, signed or not; null when there is none and the place is only still watched.</summary>
    public PeerEntry? Entry => Signed?.Entry ?? Unsigned?.Entry;

    /// <summary>When the entry was last received. Belongs to <see cref="ReceiptOrder"/>, as its neighbors there do.</summary>
    public long ReceivedMs { get; set; }

    /// <summary>
    /// The shorter of the last two intervals between which the signed entry was refreshed; zero before there are two.
    /// </summary>
    public long PaceMs { get; private set; }

    /// <summary>Whether the peer has been silent for too long since the entry was last received.</summary>
    public bool IsOverdue { get; set; }

    public CatalogPlace? Previous { get; set; }

    public CatalogPlace? Next { get; set; }

    /// <summary>
    /// When it is looked at; <see cref="long.MaxValue"/> for never. Belongs to <see cref="ExpiryHeap"/>.
    /// </summary>
    public long WatchedMs { get; set; } = long.MaxValue;

    private long LastIntervalMs { get; set; }

    /// <summary>The signed entry is refreshed; called before the time of receipt is.</summary>
    public void NoteInterval(long nowMs)
    {
        var interval = nowMs - ReceivedMs;
        PaceMs = Math.Min(interval, LastIntervalMs);
        LastIntervalMs = interval;
    }

    /// <summary>Places are told apart by their peer, and found by its id: no table holds the ids a second time.</summary>
    public sealed class ById : IEqualityComparer<CatalogPlace>, IAlternateEqualityComparer<PeerId, CatalogPlace>
    {
        public bool Equals(CatalogPlace? x, CatalogPlace? y) => x?.Id == y?.Id;

        public int GetHashCode(CatalogPlace place) => place.Id.GetHashCode();

        public bool Equals(PeerId id, CatalogPlace place) => place.Id == id;

        public int GetHashCode(PeerId id) => id.GetHashCode();

        public CatalogPlace Create(PeerId id) => new(id);
    }
}
