using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Discovery.Gossip.Protocol;

/// <summary>The id of a broadcast: the BLAKE3 hash of its content.</summary>
internal readonly record struct MessageId(UniqueId Value)
{
    public static MessageId FromContent(ReadOnlySpan<byte> content) => new(UniqueId.Hash(content));

    public void Write(ref PostcardWriter writer) => writer.WriteRaw(Value.AsSpan());

    public override string ToString() => Value.ToAbbreviatedString(10);
}
