using System.Diagnostics.CodeAnalysis;
using Mosaik.Discovery.Protocol.Entries;
using Mosaik.Discovery.Signatures;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Discovery;

/// <summary>A peer entry with the signature of the node that it describes. Every instance has a valid signature.</summary>
/// <remarks>
/// The original bytes are retained, so forwarding never re-encodes the entry. The wire format is the entry's bytes
/// followed by a 64-byte signature of their BLAKE3 hash, without a length prefix.
/// </remarks>
[PostcardConverter(typeof(SignedPeerEntryPostcardConverter))]
public sealed class SignedPeerEntry : IEquatable<SignedPeerEntry>
{
    internal SignedPeerEntry(ReadOnlyMemory<byte> bytes, in PeerEntryLayout layout, UniqueId digest, Signature signature)
    {
        Bytes = bytes;
        Digest = digest;
        Signature = signature;
        Entry = new PeerEntry(bytes[..layout.Length], layout);
    }

    /// <summary>The peer entry that was signed.</summary>
    public PeerEntry Entry { get; }

    /// <summary>The signature over <see cref="Digest"/>.</summary>
    public Signature Signature { get; }

    /// <summary>The BLAKE3 hash of the encoded entry.</summary>
    public UniqueId Digest { get; }

    /// <summary>The entry and its signature in wire format.</summary>
    public ReadOnlyMemory<byte> Bytes { get; }

    /// <summary>The id of the node that this entry describes.</summary>
    public PeerId Id => Entry.Id;

    /// <summary>The id of the network that the node belongs to.</summary>
    public NetworkId NetworkId => Entry.NetworkId;

    /// <summary>The version of the entry.</summary>
    public PeerVersion Version => Entry.Version;

    /// <summary>Decodes a signed entry and verifies its signature. Bytes after the signature are ignored.</summary>
    /// <param name="bytes">The encoded entry, which may be untrusted input.</param>
    /// <param name="entry">The entry.</param>
    /// <returns>
    /// False if the bytes are malformed or not canonical, or if the signature is invalid; otherwise true.
    /// </returns>
    public static bool TryDecode(ReadOnlySpan<byte> bytes, [NotNullWhen(true)] out SignedPeerEntry? entry) =>
        TryDecode(bytes.ToArray(), SignatureVerifier.Shared, out entry) == EntryFault.None && entry is not null;

    internal static EntryFault TryDecode(ReadOnlyMemory<byte> bytes, SignatureVerifier verifier, out SignedPeerEntry? entry)
    {
        entry = null;
        return ParsedPeerEntry.TryRead(bytes, out var parsed)
            ? parsed.Verify(verifier, out entry)
            : EntryFault.Malformed;
    }

    internal static SignedPeerEntry Sign(PeerEntry entry, SecretKey secretKey)
    {
        var digest = entry.Digest;
        var signature = secretKey.Sign(digest.AsSpan());
        SignatureCache.Shared.Add(secretKey.PeerId, digest, signature); // other nodes in this process need not verify it
        var bytes = new byte[entry.Bytes.Length + Signature.Length];
        entry.Bytes.Span.CopyTo(bytes);
        signature.CopyTo(bytes.AsSpan(entry.Bytes.Length));
        return new SignedPeerEntry(bytes, entry.Layout, digest, signature);
    }

    /// <inheritdoc/>
    public bool Equals(SignedPeerEntry? other) => other is not null && Bytes.Span.SequenceEqual(other.Bytes.Span);

    /// <inheritdoc/>
    public override bool Equals(object? obj) => Equals(obj as SignedPeerEntry);

    /// <inheritdoc/>
    public override int GetHashCode() => Digest.GetHashCode();

    /// <summary>Returns the short id and the version, for use in logs.</summary>
    /// <returns>The string.</returns>
    public override string ToString() => Entry.ToString();
}
