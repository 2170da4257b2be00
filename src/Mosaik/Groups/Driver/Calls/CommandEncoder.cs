using System.Buffers;
using Mosaik.Groups.Protocol;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver.Calls;

/// <summary>Encodes the commands of a call, which may be thousands of a few bytes: they share blocks of memory.</summary>
internal static class CommandEncoder
{
    // No large object, which only a full collection would free.
    private const int BlockBytes = 32 * 1024;

    private const int KeptScratch = 2 * BlockBytes;

    [ThreadStatic]
    private static ArrayBufferWriter<byte>? Scratch;

    /// <summary>The place for the leader's time.</summary>
    private static ReadOnlySpan<byte> NoTime => [0, 0, 0, 0, 0, 0, 0, 0];

    /// <param name="codec">Of the commands.</param>
    /// <param name="commands">One at least.</param>
    /// <param name="options">Of the group.</param>
    /// <param name="id">Of a call that can be repeated.</param>
    /// <returns>Each command, and how long all are together.</returns>
    public static (ReadOnlyMemory<byte>[] Commands, long Bytes) Encode<T>(
        IDatumCodec<T> codec, ReadOnlySpan<T> commands, GroupOptions options, UniqueId? id)
    {
        var writer = Scratch ?? new ArrayBufferWriter<byte>();
        Scratch = null; // where a codec fails nothing stays
        var encoded = new ReadOnlyMemory<byte>[commands.Length];
        var (first, total) = (0, 0L);
        for (var i = 0; i < commands.Length; i++)
        {
            var start = writer.WrittenCount;
            if (options.AgreesOnTime)
                writer.Write(NoTime);
            if (options.RepeatableCalls)
                CallEnvelope.Write(id, writer);
            var command = writer.WrittenCount;
            Encode(codec, commands[i], writer);
            RequireFits(writer.WrittenCount - command, options.MaxCommandBytes);
            encoded[i] = writer.WrittenMemory[start..]; // says how long it is, until the block is full
            if (i < commands.Length - 1 && writer.WrittenCount < BlockBytes)
                continue;
            total += writer.WrittenCount;
            MoveToBlock(encoded.AsSpan(first..(i + 1)), writer);
            first = i + 1;
        }

        if (writer.Capacity <= KeptScratch)
            Scratch = writer; // a large command does not stay in memory
        return (encoded, total);
    }

    /// <summary>Refuses a command that is larger than the user allows, or than a message takes.</summary>
    public static void RequireFits(int bytes, int maxCommandBytes)
    {
        if (bytes > RaftWire.MaxCommand)
            throw new DatumTooLargeException(bytes, RaftWire.MaxCommand, setting: null);
        if (bytes > maxCommandBytes)
            throw new DatumTooLargeException(bytes, maxCommandBytes, nameof(GroupOptions.MaxCommandBytes));
    }

    /// <summary>Encodes one value.</summary>
    public static void Encode<T>(IDatumCodec<T> codec, T value, ArrayBufferWriter<byte> writer)
    {
        try
        {
            codec.Encode(value, writer);
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            throw new DatumEncodingException(value, error);
        }
    }

    private static void MoveToBlock(Span<ReadOnlyMemory<byte>> commands, ArrayBufferWriter<byte> writer)
    {
        ReadOnlyMemory<byte> block = writer.WrittenSpan.ToArray();
        foreach (ref var command in commands)
        {
            command = block[..command.Length];
            block = block[command.Length..];
        }

        writer.ResetWrittenCount();
    }
}
