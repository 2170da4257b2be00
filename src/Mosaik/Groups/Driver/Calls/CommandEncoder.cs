using System.Buffers;
using Mosaik.Groups.Protocol;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver.Calls;

/// <summary>
/// Encodes the commands of a call. A call may have thousands of tiny commands, so the encoded commands are packed into shared memory
/// blocks. Each command is stored as an <see cref="EntryKind"/> byte, an optional timestamp, an optional deduplication id, an optional
/// <see cref="OutboxHeader"/>, and the payload.
/// </summary>
internal static class CommandEncoder
{
    // Below the threshold of the large object heap, which only a full garbage collection frees.
    private const int BlockBytes = 32 * 1024;

    private const int MaxScratchBytes = 2 * BlockBytes;

    [ThreadStatic]
    private static LimitedBuffer? Scratch;

    private static ReadOnlySpan<byte> TimestampPlaceholder => [0, 0, 0, 0, 0, 0, 0, 0];

    /// <returns>The encoded commands, and their total size.</returns>
    public static (ReadOnlyMemory<byte>[] Commands, long Bytes) Encode<T>(
        IDatumCodec<T> codec, ReadOnlySpan<T> commands, GroupOptions options, UniqueId? deduplicationId, byte[]? outboxHeader = null)
    {
        var buffer = Scratch ?? new LimitedBuffer();
        var writer = buffer.Bytes;
        Scratch = null; // if a codec throws, the partly filled buffer is dropped
        var encodedCommands = new ReadOnlyMemory<byte>[commands.Length];
        var firstInBlock = 0;
        var totalBytes = 0L;
        for (var i = 0; i < commands.Length; i++)
        {
            // The returned command excludes this byte. It precedes the command in memory, so that the leader can form a log entry without copying.
            writer.Write([(byte)EntryKind.Command]);
            var start = writer.WrittenCount;
            if (options.AgreesOnTime) // the group has a replicated clock
                writer.Write(TimestampPlaceholder); // the leader assigns the timestamp
            if (options.RepeatableCalls) // the group deduplicates retried calls
                CallEnvelope.Write(deduplicationId, writer);
            if (outboxHeader is not null)
                writer.Write(outboxHeader);
            Encode(codec, commands[i], buffer, GetLimit(options.MaxCommandBytes));
            encodedCommands[i] = writer.WrittenMemory[start..]; // records the length; MoveToBlock sets the final location
            totalBytes += encodedCommands[i].Length;
            if (i < commands.Length - 1 && writer.WrittenCount < BlockBytes)
                continue;
            MoveToBlock(encodedCommands.AsSpan(firstInBlock..(i + 1)), writer);
            firstInBlock = i + 1;
        }

        if (writer.Capacity <= MaxScratchBytes)
            Scratch = buffer; // reuse the buffer unless a large command has enlarged it
        return (encodedCommands, totalBytes);
    }

    /// <summary>Encodes the command that deletes forwarded jobs. A zero byte is the envelope of a call without a deduplication id.</summary>
    public static byte[] EncodeAcknowledgement(byte[] payload, GroupOptions options) =>
        [.. new byte[(options.AgreesOnTime ? TimestampPlaceholder.Length : 0) + (options.RepeatableCalls ? 1 : 0)], .. OutboxHeader.AcknowledgementPrefix, .. payload];

    /// <summary>Returns the configured size limit of a command, unless such a command would not fit into a message.</summary>
    public static int GetLimit(int maxCommandBytes) => Math.Min(maxCommandBytes, RaftWire.MaxCommandBytes);

    public static DatumTooLargeException CreateTooLargeException(OutputLimitException error, int maxCommandBytes) =>
        maxCommandBytes >= RaftWire.MaxCommandBytes
            ? DatumTooLargeException.FromMinimumSize(error.MinimumBytes, RaftWire.MaxCommandBytes, setting: null)
            : DatumTooLargeException.FromMinimumSize(error.MinimumBytes, maxCommandBytes, nameof(GroupOptions.MaxCommandBytes));

    /// <summary>Encodes one value, and wraps the codec's exceptions.</summary>
    public static void Encode<T>(IDatumCodec<T> codec, T value, LimitedBuffer buffer, int maxBytes = int.MaxValue)
    {
        try
        {
            buffer.Append(codec, value, maxBytes);
        }
        catch (OutputLimitException error)
        {
            throw CreateTooLargeException(error, maxBytes);
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            throw new DatumEncodingException(value, error);
        }
    }

    private static void MoveToBlock(Span<ReadOnlyMemory<byte>> commands, ArrayBufferWriter<byte> writer)
    {
        ReadOnlyMemory<byte> block = writer.WrittenSpan.ToArray();
        for (var i = 0; i < commands.Length; i++)
        {
            commands[i] = block.Slice(1, commands[i].Length); // skips the EntryKind byte
            block = block[(1 + commands[i].Length)..];
        }

        writer.ResetWrittenCount();
    }
}
