using System.Diagnostics.CodeAnalysis;
using Mosaik.Discovery.Signatures;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Discovery.Protocol.Entries;

/// <summary>Serializes a signed entry inside other Postcard messages as its raw bytes, and verifies it when reading.</summary>
internal sealed class SignedPeerEntryPostcardConverter : PostcardConverter<SignedPeerEntry>
{
    /// <summary>
    /// A lower bound: an empty protocol string, the network id, two one-byte version varints, the peer id, five empty lists and the
    /// signature.
    /// </summary>
    public override int MinimumSize => 1 + UniqueId.Length + 2 + PeerId.Length + 5 + Signature.Length;

    public override void Write(ref PostcardWriter writer, in SignedPeerEntry value) => writer.WriteRaw(value.Bytes.Span);

    public override bool TryRead(ref PostcardReader reader, [MaybeNullWhen(false)] out SignedPeerEntry value)
    {
        var start = reader.Position;
        if (!PeerEntryLayout.TryRead(ref reader, out var layout) || !reader.TryReadRaw(Signature.Length, out _))
        {
            value = null;
            return false;
        }
        var bytes = reader.Slice(start, reader.Position).ToArray();
        var fault = new ParsedPeerEntry(bytes, layout).Verify(SignatureVerifier.Shared, out value);
        return fault == EntryFault.None
            || reader.Fail(fault == EntryFault.NotCanonical ? PostcardError.NotCanonical : PostcardError.InvalidValue, start);
    }
}
