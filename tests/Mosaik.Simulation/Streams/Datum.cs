using System.Buffers;
using System.Buffers.Binary;
using System.Diagnostics.CodeAnalysis;
using System.Runtime.InteropServices;
using Mosaik.Primitives;

namespace Mosaik.Simulation.Streams;

/// <summary>A test message that identifies its producer, producer generation, handle and sequence number.</summary>
/// <param name="Producer">The index of the producing node.</param>
/// <param name="Generation">The number of earlier producer instances on that node.</param>
/// <param name="Handle">The handle.</param>
/// <param name="Number">The sequence number among the messages that the handle accepted.</param>
/// <param name="Attempt">
/// The sequence number among all send attempts on the handle. After a rejected attempt, the next one reuses <paramref name="Number"/>.
/// </param>
/// <param name="Topic">The value on which consumers can filter.</param>
/// <param name="Padding">The number of padding bytes after the header.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct Datum(
    int Producer, int Generation, int Handle, int Number, int Attempt, int Topic, int Padding)
{
    /// <summary>How many topics there are.</summary>
    public const int Topics = 3;

    /// <summary>Bytes before the padding.</summary>
    public const int HeaderBytes = 7 * sizeof(int);

    /// <summary>Encoded bytes.</summary>
    public int Size => HeaderBytes + Padding;

    /// <inheritdoc/>
    public override string ToString() =>
        $"p{Producer}.{Generation}/h{Handle} #{Number} (attempt {Attempt}, topic {Topic}, {Padding} B)";
}

/// <summary>Encodes the header fields and a padding pattern derived from them, so that bytes from another message are detected.</summary>
internal sealed class DatumCodec(StreamsWorld world) : IDatumCodec<Datum>
{
    private const int HeaderBytes = Datum.HeaderBytes;
    private const int LongestPadding = 64 * 1024;
    private const int Period = 251;
    private const int Piece = 1000;

    private static readonly byte[] Pattern =
        [.. Enumerable.Range(0, LongestPadding + Period).Select(static i => (byte)(i % Period))];

    public void Encode(Datum datum, IBufferWriter<byte> writer)
    {
        var header = writer.GetSpan(HeaderBytes);
        ReadOnlySpan<int> numbers =
        [
            datum.Producer, datum.Generation, datum.Handle, datum.Number, datum.Attempt, datum.Topic, datum.Padding,
        ];
        for (var i = 0; i < numbers.Length; i++)
            BinaryPrimitives.WriteInt32LittleEndian(header[(i * sizeof(int))..], numbers[i]);
        writer.Advance(HeaderBytes);
        for (var rest = PaddingOf(datum); !rest.IsEmpty;)
        {
            var piece = rest[..Math.Min(Piece, rest.Length)];
            piece.CopyTo(writer.GetSpan(piece.Length));
            writer.Advance(piece.Length);
            rest = rest[piece.Length..];
        }
    }

    public bool TryDecode(ReadOnlySpan<byte> payload, [MaybeNullWhen(false)] out Datum datum)
    {
        datum = default;
        if (payload.Length < HeaderBytes)
            return Damaged(payload);
        Span<int> numbers = stackalloc int[7];
        for (var i = 0; i < numbers.Length; i++)
            numbers[i] = BinaryPrimitives.ReadInt32LittleEndian(payload[(i * sizeof(int))..]);
        datum = new Datum(numbers[0], numbers[1], numbers[2], numbers[3], numbers[4], numbers[5], numbers[6]);
        return (uint)datum.Padding <= LongestPadding && payload[HeaderBytes..].SequenceEqual(PaddingOf(datum))
            || Damaged(payload);
    }

    private static ReadOnlySpan<byte> PaddingOf(in Datum datum) =>
        Pattern.AsSpan(
            (int)((uint)(datum.Number + (31 * datum.Producer) + (57 * datum.Generation) + (89 * datum.Handle)) % Period),
            datum.Padding);

    private bool Damaged(ReadOnlySpan<byte> payload)
    {
        world.Fail("ST-1", $"a datum of {payload.Length} bytes is not what was sent");
        return false;
    }
}
