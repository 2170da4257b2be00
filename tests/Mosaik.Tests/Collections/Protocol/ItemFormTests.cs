using Mosaik.Codecs.Protocol;
using Mosaik.Collections.Protocol;
using Mosaik.Postcard;

namespace Mosaik.Tests.Collections.Protocol;

/// <summary>The fast paths that turn bytes into stored items.</summary>
public sealed class ItemFormTests
{
    [Fact]
    public void The_fast_canonical_check_agrees_with_the_decoder()
    {
        var random = new Random(1);
        var bytes = new byte[12];
        for (var i = 0; i < 100_000; i++)
        {
            random.NextBytes(bytes);
            for (var at = 0; at < bytes.Length; at++)
                bytes[at] = random.Next(4) switch { 0 => (byte)random.Next(4), 1 => 0x80, _ => bytes[at] };
            var part = bytes.AsSpan(0, random.Next(bytes.Length + 1));
            Check<ulong>(part);
            Check<long>(part);
            Check<uint>(part);
            Check<int>(part);
            Check<ushort>(part);
            Check<short>(part);
            Check<byte[]>(part);
        }

        static void Check<T>(ReadOnlySpan<byte> bytes) => Assert.Equal(
            CanonicalCodec<T>.Instance.Converter.TryDecode(bytes, out _, PostcardForm.Canonical).IsSuccess, CanonicalCodec<T>.Instance.IsKnownCanonical(bytes));
    }

    [Theory, InlineData(2, true), InlineData(100, true), InlineData(5000, false)]
    public void A_large_item_shares_its_log_entry_unless_that_would_retain_other_entries(int otherBytes, bool isShared)
    {
        var core = new MapCore(CanonicalCodec<ulong>.Instance, CanonicalCodec<byte[]>.Instance);
        var command = MapCommands<ulong, byte[]>.EncodeSet(new(7, new byte[4000]));
        byte[] message = [9, .. command, .. new byte[otherBytes]];
        core.Apply(message.AsMemory(1, command.Length));
        var item = core.FreezeItems()[0];
        Assert.Equal(command[1..], item.Bytes.ToArray());
        Assert.Equal(isShared, item.Bytes.Overlaps(message));
    }

    [Fact]
    public void A_snapshot_item_stores_up_to_255_bytes_inline()
    {
        var core = new MapCore(CanonicalCodec<ulong>.Instance, CanonicalCodec<byte[]>.Instance);
        for (var size = 0; size < 300; size++)
        {
            var value = new byte[size];
            new Random(size).NextBytes(value);
            var bytes = MapCommands<ulong, byte[]>.EncodeSet(new(7, value))[1..];
            var reader = new CommandReader(bytes, validateOnly: false);
            var item = core.ReadItem(ref reader, out _)!; // it is well formed
            Assert.Equal(bytes, item.Bytes.ToArray());
            Assert.Equal(bytes.Length > 255, item is ArrayItem);
        }
    }
}
