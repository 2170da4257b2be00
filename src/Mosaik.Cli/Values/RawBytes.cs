using System.Buffers;
using Mosaik.Postcard;
using Mosaik.Primitives;
using PolyType;

namespace Mosaik.Cli.Values;

/// <summary>
/// A serialized key or value whose type is unknown to the CLI. A collection stores each key and value in its own buffer, so decoding simply
/// takes the whole buffer.
/// </summary>
/// <param name="Bytes">The encoded key or value.</param>
[GenerateShape, PostcardConverter(typeof(RawConverter))]
internal readonly partial record struct RawBytes(ReadOnlyMemory<byte> Bytes)
{
    /// <summary>
    /// A pass-through format that the CLI uses in place of JSON and custom formats. Replicas compare values in those formats byte by byte,
    /// so no decoding is needed.
    /// </summary>
    public static DatumFormat Format { get; } = DatumFormat.Of("raw", new Codec());

    public bool Equals(RawBytes other) => Bytes.Span.SequenceEqual(other.Bytes.Span);

    public override int GetHashCode() => Bytes.Length;

    private sealed class Codec : IDatumCodec<RawBytes>
    {
        public void Encode(RawBytes datum, IBufferWriter<byte> writer) => writer.Write(datum.Bytes.Span);

        public bool TryDecode(ReadOnlySpan<byte> payload, out RawBytes datum)
        {
            datum = new RawBytes(payload.ToArray());
            return true;
        }
    }
}

/// <summary>Passes postcard bytes through unchanged.</summary>
internal sealed class RawConverter : PostcardConverter<RawBytes>
{
    public override int MinimumSize => 0;

    public override void Write(ref PostcardWriter writer, in RawBytes value) => writer.WriteRaw(value.Bytes.Span);

    public override bool TryRead(ref PostcardReader reader, out RawBytes value)
    {
        var isRead = reader.TryReadRaw(reader.Remaining, out var bytes);
        value = new RawBytes(bytes.ToArray());
        return isRead;
    }
}
