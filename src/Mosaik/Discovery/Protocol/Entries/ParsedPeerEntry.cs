using System.Runtime.InteropServices;
using Mosaik.Discovery.Signatures;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Discovery.Protocol.Entries;

/// <summary>
/// A received peer entry that has been parsed but whose signature has not been verified. Discovery uses it to decide whether verification
/// is worthwhile, and never exposes it to other modules.
/// </summary>
/// <param name="Bytes">The encoded entry and its signature, as a slice of the receive buffer.</param>
/// <param name="Layout">The offsets of the entry's fields.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct ParsedPeerEntry(ReadOnlyMemory<byte> Bytes, PeerEntryLayout Layout)
{
    /// <summary>The maximum size of an entry including its signature, in bytes.</summary>
    public const int MaxLength = 256 * 1024;

    public PeerVersion Version => Layout.Version;

    public PeerId Id => PeerId.FromRawUnchecked(Bytes.Span.Slice(Layout.AddressStart, PeerId.Length));

    public NetworkId NetworkId => NetworkId.FromRaw(Bytes.Span.Slice(Layout.NetworkStart, UniqueId.Length));

    /// <inheritdoc cref="PeerEntry.IsRustPeer"/>
    public bool IsRustPeer => Layout.IsRustPeer(Bytes.Span);

    /// <summary>The protocol version if it belongs to a future release, and otherwise null.</summary>
    public string? FutureVersion => ProtocolField.FindFutureVersion(Bytes.Span);

    /// <summary>Parses an entry and its signature. Trailing bytes are ignored.</summary>
    public static bool TryRead(ReadOnlyMemory<byte> buffer, out ParsedPeerEntry entry)
    {
        var reader = new PostcardReader(buffer.Span);
        entry = default;
        if (!PeerEntryLayout.TryRead(ref reader, out var layout) || !reader.TryReadRaw(Signature.Length, out _))
            return false;
        entry = new ParsedPeerEntry(buffer[..reader.Position], layout);
        return true;
    }

    /// <summary>Checks the size, the canonical encoding and the signature, in that order. The peer's id is its public key.</summary>
    public EntryFault Verify(SignatureVerifier verifier, out SignedPeerEntry? verifiedEntry)
    {
        verifiedEntry = null;
        if (Bytes.Length > MaxLength)
            return EntryFault.TooLarge;
        var signature = Signature.FromRaw(Bytes.Span[Layout.Length..]);
        if (verifier.TryGetVerified(signature, Bytes.Span, out verifiedEntry))
            return EntryFault.None; // identical bytes have already been verified
        var entry = Bytes.Span[..Layout.Length];
        var digest = UniqueId.Hash(entry);
        var reader = new PostcardReader(entry, PostcardForm.Canonical);
        if (!PeerEntryLayout.TryRead(ref reader, out _) || !reader.TryReadEnd())
            return FutureVersion is null ? EntryFault.NotCanonical : EntryFault.UnreadableVersion;
        if (!verifier.Verify(Id, digest, signature))
            return FutureVersion is null ? EntryFault.Signature : EntryFault.UnreadableVersion;
        // Copy the bytes, because the entry outlives the receive buffer.
        verifiedEntry = new SignedPeerEntry(Bytes.ToArray(), Layout, digest, signature);
        verifier.CacheVerifiedEntry(verifiedEntry);
        return EntryFault.None;
    }
}
