using Mosaik.Primitives;

namespace Mosaik.Discovery.Protocol.Entries;

/// <summary>How the catalog's view of a peer changed.</summary>
internal enum PeerChangeKind
{
    Added,

    Updated,

    Removed,
}

/// <summary>A change to one peer in the catalog. All notifications to subscribers are derived from these records.</summary>
/// <param name="Id">The peer.</param>
/// <param name="Kind">What happened.</param>
/// <param name="OldEntry">The previous entry, or null if the peer was added.</param>
/// <param name="NewEntry">The new entry, or null if the peer was removed.</param>
/// <param name="SignedEntry">The signed form of the new entry; null if it is unsigned.</param>
/// <param name="ContentChanged">Whether anything other than the version and the signature changed.</param>
internal sealed record PeerChange(
    PeerId Id, PeerChangeKind Kind, PeerEntry? OldEntry, PeerEntry? NewEntry, SignedPeerEntry? SignedEntry, bool ContentChanged)
{
    /// <summary>Whether a signed entry was removed because it expired.</summary>
    public bool IsExpiry { get; init; }

    public static PeerChange Added(PeerEntry entry, SignedPeerEntry? signedEntry) =>
        new(entry.Id, PeerChangeKind.Added, null, entry, signedEntry, ContentChanged: true);

    public static PeerChange Updated(PeerEntry oldEntry, PeerEntry entry, SignedPeerEntry? signedEntry) =>
        new(entry.Id, PeerChangeKind.Updated, oldEntry, entry, signedEntry, !oldEntry.ContentEquals(entry));

    public static PeerChange Removed(PeerEntry oldEntry) => new(oldEntry.Id, PeerChangeKind.Removed, oldEntry, null, null, ContentChanged: true);
}
