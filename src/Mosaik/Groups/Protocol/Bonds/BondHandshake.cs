using Mosaik.Discovery;
using Mosaik.Discovery.Protocol.Entries;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Bonds;

/// <summary>
/// Encodes and decodes the handshake of a bond, which is the authenticated connection between two members. The protocol calls the request
/// Start and the response End (docs/protocol/groups.md#handshake).
/// </summary>
/// <remarks>
/// <c>Start = network ‖ group ‖ proof ‖ entries [‖ extension]</c>, <c>End = proof ‖ entries [‖ extension]</c>. The entries are the signed
/// peer entries of the members that the sender is connected to. This class only parses the entries; the caller must verify them.
/// </remarks>
internal static class BondHandshake
{
    /// <summary>The limit for peer entries in one message. Further entries are ignored.</summary>
    public const int MaxEntries = 10_000;

    /// <summary>
    /// The smallest possible size of a signed peer entry: its protocol string and all sets are empty, and all varints have one byte.
    /// </summary>
    private const int MinimumEntrySize = 1 + UniqueId.Length + 2 + PeerId.Length + 5 + Signature.Length;

    public static byte[] EncodeRequest(
        NetworkId network, GroupId group, UniqueId proof, IReadOnlyCollection<SignedPeerEntry> entries, BondExtension? extension)
    {
        var writer = new PostcardWriter(default);
        writer.WriteRaw(network.AsSpan());
        writer.WriteRaw(group.AsSpan());
        WriteBody(ref writer, proof, entries, extension);
        return writer.ToArrayAndDispose();
    }

    public static byte[] EncodeResponse(UniqueId proof, IReadOnlyCollection<SignedPeerEntry> entries, BondExtension? extension)
    {
        var writer = new PostcardWriter(default);
        WriteBody(ref writer, proof, entries, extension);
        return writer.ToArrayAndDispose();
    }

    public static bool TryReadRequest(ReadOnlyMemory<byte> payload, out Request request)
    {
        request = default;
        var reader = new PostcardReader(payload.Span);
        if (!reader.TryReadRaw(UniqueId.Length, out var network) || !reader.TryReadRaw(UniqueId.Length, out var group))
            return false;
        if (!TryReadResponse(payload[reader.Position..], out var body)) // the rest of a request has the format of a response
            return false;
        request = new Request(NetworkId.FromRaw(network), GroupId.FromRaw(group), body);
        return true;
    }

    public static bool TryReadResponse(ReadOnlyMemory<byte> payload, out HandshakeBody response)
    {
        response = default;
        var reader = new PostcardReader(payload.Span);
        var proof = reader.ReadId();
        if (!reader.IsValid() || !reader.TryReadCount(MinimumEntrySize, out var count))
            return false;
        var entries = new List<ParsedPeerEntry>(Math.Min(count, 64));
        for (var i = 0; i < count; i++)
        {
            if (!ParsedPeerEntry.TryRead(payload[reader.Position..], out var entry)
                || !reader.TryReadRaw(entry.Bytes.Length, out _)) // advances past the entry
                return false;
            if (entries.Count < MaxEntries)
                entries.Add(entry);
        }

        if (!BondExtension.TryRead(ref reader, out var extension))
            return false;
        response = new HandshakeBody(proof, entries, extension);
        return true;
    }

    private static void WriteBody(
        ref PostcardWriter writer, UniqueId proof, IReadOnlyCollection<SignedPeerEntry> entries, BondExtension? extension)
    {
        writer.WriteRaw(proof.AsSpan());
        writer.WriteCount(entries.Count);
        foreach (var entry in entries)
            writer.WriteRaw(entry.Bytes.Span);
        extension?.Write(ref writer);
    }

    /// <summary>The acceptor's response, which is also the body of the initiator's message.</summary>
    /// <param name="Proof">The proof that the sender has the group key.</param>
    /// <param name="Entries">The unverified peer entries of the sender's bonded members, as slices of the message.</param>
    /// <param name="Extension">The extension block, or null if the peer does not support the .NET extensions.</param>
    internal readonly record struct HandshakeBody(UniqueId Proof, IReadOnlyList<ParsedPeerEntry> Entries, BondExtension? Extension);

    internal readonly record struct Request(NetworkId Network, GroupId Group, HandshakeBody Body);
}
