using System.Buffers;
using System.Diagnostics.CodeAnalysis;
using Mosaik.Postcard;

namespace Mosaik.Primitives;

/// <summary>
/// Verifies every encoded value by decoding it again, and rejects the value if decoding fails or yields different data. Serializers such as
/// System.Text.Json can write values that they cannot read. A single unreadable command in a Raft log would stop every node in the group.
/// </summary>
internal sealed class RoundTripVerifyingCodec<T>(IDatumCodec<T> codec, AllowedLosses allowed = AllowedLosses.None) : IDatumCodec<T>
{
    public IDatumCodec<T> Inner => codec;

    public void Encode(T datum, IBufferWriter<byte> writer)
    {
        var bytes = EncodeToArray(datum, LimitedBuffer.GetLimit(writer));
        if (codec is JsonDatumCodec<T> json)
        {
            if (json.Decode(bytes, out var jsonCopy) is { } error)
                throw new InvalidDataException($"Its JSON cannot be read back: {error.Message}", error);
            RoundTripVerifier.Verify(datum, jsonCopy, json.UnderlyingReadContract, allowed);
        }
        else
        {
            if (!codec.TryDecode(bytes, out var copy))
                throw new InvalidDataException($"{codec.GetType().GetDisplayName()} cannot read back the bytes that it wrote.");
            RoundTripVerifier.Verify(datum, copy, bytes, value => EncodeToArray(value, int.MaxValue), allowed);
            if (!allowed.HasFlag(AllowedLosses.Comparers))
                RoundTripVerifier.VerifyComparers(datum, copy);
        }

        writer.Write(bytes);
    }

    public bool TryDecode(ReadOnlySpan<byte> payload, [MaybeNullWhen(false)] out T datum) => codec.TryDecode(payload, out datum);

    private byte[] EncodeToArray(T datum, int maxBytes) =>
        codec is JsonDatumCodec<T> json ? json.Encode(datum, maxBytes) : LimitedBuffer.Encode(codec, datum, maxBytes);
}
