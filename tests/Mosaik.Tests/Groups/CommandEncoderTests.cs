using System.Buffers;
using System.Diagnostics.CodeAnalysis;
using Mosaik.Groups;
using Mosaik.Groups.Driver.Calls;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Primitives;

namespace Mosaik.Tests.Groups;

/// <summary>The commands of a call are encoded into shared memory without changing their bytes.</summary>
public sealed class CommandEncoderTests
{
    private static readonly RawCodec Codec = new();

    [Theory, Slow]
    [InlineData(1, 1, false), InlineData(5000, 40, false), InlineData(5000, 40, true), InlineData(300, 90_000, false)]
    public void Encoding_preserves_every_command(int count, int longest, bool isRepeatable)
    {
        var random = new Random(count + longest);
        var commands = new byte[count][];
        for (var i = 0; i < count; i++)
            random.NextBytes(commands[i] = new byte[random.Next(longest + 1)]);
        var options = new GroupOptions { RepeatableCalls = isRepeatable };
        var (encoded, bytes) = CommandEncoder.Encode<byte[]>(Codec, commands, options, null);
        var envelope = isRepeatable ? 1 : 0;
        Assert.Equal(commands, encoded.Select(c => c[envelope..].ToArray()));
        Assert.Equal(commands.Sum(c => (long)c.Length + envelope), bytes);
    }

    [Fact]
    public void A_leader_appends_encoded_commands_without_a_copy_and_others_with_one()
    {
        var (encoded, _) = CommandEncoder.Encode<byte[]>(Codec, [[7, 8], []], new GroupOptions(), null);
        List<ReadOnlyMemory<byte>> entries = [];
        ConfigEntry.AddCommands([.. encoded, new byte[] { 99, 9 }.AsMemory(1)], entries);
        const byte Kind = (byte)EntryKind.Command;
        Assert.Equal([[Kind, 7, 8], [Kind], [Kind, 9]], entries.Select(static entry => entry.ToArray()));
        Assert.True(entries[0].Span.Overlaps(encoded[0].Span));
    }

    [Fact]
    public void A_failed_call_leaves_no_commands_for_the_next_call()
    {
        var options = new GroupOptions { MaxCommandBytes = 10 };
        byte[][] commands = [[1, 2], new byte[11]];
        Assert.Throws<DatumTooLargeException>(() => CommandEncoder.Encode<byte[]>(Codec, commands, options, null));
        Assert.Equal([3], CommandEncoder.Encode<byte[]>(Codec, [[3]], options, null).Commands.Single().ToArray());
    }

    [Fact]
    public void No_command_is_larger_than_a_message()
    {
        var options = new GroupOptions { MaxCommandBytes = int.MaxValue };
        options.Validate();
        var command = new byte[RaftWire.MaxCommandBytes];
        Assert.Equal(command.Length, CommandEncoder.Encode<byte[]>(Codec, [command], options, null).Bytes);
        var error = Assert.Throws<DatumTooLargeException>(
            () => CommandEncoder.Encode<byte[]>(Codec, [new byte[RaftWire.MaxCommandBytes + 1]], options, null));
        Assert.Equal(RaftWire.MaxCommandBytes, error.Limit);
        Assert.DoesNotContain("raise", error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void The_buffer_of_a_large_command_is_released_even_if_it_is_rejected()
    {
        var codec = new RawCodec();
        var options = new GroupOptions { MaxCommandBytes = 200_000 };
        CommandEncoder.Encode<byte[]>(codec, [[1]], options, null);
        var kept = codec.Writer;
        CommandEncoder.Encode<byte[]>(codec, [[1]], options, null);
        Assert.Same(kept, codec.Writer);
        Assert.Throws<DatumTooLargeException>(() => CommandEncoder.Encode<byte[]>(codec, [new byte[200_001]], options, null));
        CommandEncoder.Encode<byte[]>(codec, [[1]], options, null);
        Assert.NotSame(kept, codec.Writer);
    }

    private sealed class RawCodec : IDatumCodec<byte[]>
    {
        public IBufferWriter<byte>? Writer { get; private set; }

        public void Encode(byte[] datum, IBufferWriter<byte> writer)
        {
            Writer = writer;
            writer.Write(datum);
        }

        public bool TryDecode(ReadOnlySpan<byte> payload, [MaybeNullWhen(false)] out byte[] datum)
        {
            datum = payload.ToArray();
            return true;
        }
    }
}
