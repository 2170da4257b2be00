using System.Diagnostics;
using Mosaik.Groups;
using Mosaik.Groups.Protocol.Traces;
using Mosaik.Primitives;

namespace Mosaik.Tests.Groups.Traces;

/// <summary>The wire format of trace records.</summary>
public sealed class TraceRecordCodecTests
{
    private const string Vector =
        "02"
        + "0101010101010101010101010101010101010101010101010101010101010101" + "07" + "ac02" + "01"
        + "4bf92f3577b34da6a3ce929d0e0e4736" + "00f067aa0ba902b7"
        + "0202020202020202020202020202020202020202020202020202020202020202" + "01" + "01" + "8020"
        + "000000000000000000000000000000ff" + "ff00000000000000";

    private static readonly TraceRecord[] Example =
    [
        RecordOf(1, 7, 300, 300, "4bf92f3577b34da6a3ce929d0e0e4736", "00f067aa0ba902b7"),
        RecordOf(2, 1, 1, 4096, "000000000000000000000000000000ff", "ff00000000000000"),
    ];

    [Fact]
    public void Records_encode_and_decode_as_in_the_vector()
    {
        Assert.Equal(Vector, Convert.ToHexStringLower(TraceRecordCodec.Encode(Example)));
        Assert.True(TraceRecordCodec.TryDecode(Convert.FromHexString(Vector), out var read));
        Assert.Equal(Example, read);
    }

    [Fact]
    public void Trailing_bytes_of_a_later_version_are_ignored()
    {
        Assert.True(TraceRecordCodec.TryDecode([.. Convert.FromHexString(Vector), 1, 2, 3], out var read));
        Assert.Equal(Example, read);
    }

    [Fact]
    public void A_full_message_fits_the_limit_of_the_protocol()
    {
        var largest = RecordOf(3, ulong.MaxValue, 1, ulong.MaxValue, new string('f', 32), new string('f', 16));
        var bytes = TraceRecordCodec.Encode([.. Enumerable.Repeat(largest, TraceRecordCodec.MaxRecords)]);
        Assert.InRange(bytes.Length, 1, Mosaik.Networking.Protocol.WireProtocol.Traces.MaxInboundPayload);
        Assert.True(TraceRecordCodec.TryDecode(bytes, out var read));
        Assert.All(read, traceRecord => Assert.Equal(largest, traceRecord));
        Assert.False(TraceRecordCodec.TryDecode(TraceRecordCodec.Encode([.. read, largest]), out _));
    }

    [Theory]
    [InlineData("07", "00", "no first command")]
    [InlineData("ac0201", "ac0200", "no commands")]
    [InlineData("ac0201", "ffffffffffffffffff0102", "more than there are positions")]
    [InlineData("4bf92f3577b34da6a3ce929d0e0e4736", "00000000000000000000000000000000", "no trace")]
    [InlineData("00f067aa0ba902b7", "0000000000000000", "no span")]
    public void Invalid_records_are_rejected(string good, string bad, string why)
    {
        var image = good == "07" ? Vector.Replace("07ac02", "0700", StringComparison.Ordinal) : Vector.Replace(good, bad, StringComparison.Ordinal);
        Assert.NotEqual(Vector, image);
        Assert.False(TraceRecordCodec.TryDecode(Convert.FromHexString(image), out _), why);
    }

    [Fact]
    public void Corrupted_bytes_are_rejected_or_decode_to_valid_records()
    {
        var image = Convert.FromHexString(Vector);
        var refused = 0;
        foreach (var bytes in Mutator.Mutate(image, 100_000, seed: 11))
        {
            if (!TraceRecordCodec.TryDecode(bytes, out var read))
                refused++;
            else if (read.Length > 2 || read.Any(n => n.Range.IsEmpty || n.Range.Start.IsZero || n.CallContext == default))
                Assert.Fail(Convert.ToHexString(bytes));
        }

        Assert.InRange(refused, 1000, 99_000);
        for (var length = 0; length < image.Length; length++)
            Assert.False(TraceRecordCodec.TryDecode(image.AsSpan(0, length), out _));
    }

    private static TraceRecord RecordOf(byte group, ulong term, ulong first, ulong last, string trace, string span) => new(
        GroupId.FromRaw([.. Enumerable.Repeat(group, UniqueId.Length)]),
        new Term(term),
        LogRange.FromBounds(first, last),
        new ActivityContext(
            ActivityTraceId.CreateFromString(trace), ActivitySpanId.CreateFromString(span), ActivityTraceFlags.Recorded, null, isRemote: true));
}
