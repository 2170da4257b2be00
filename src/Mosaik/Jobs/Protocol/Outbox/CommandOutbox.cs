using System.Text;
using Mosaik.Groups.Protocol;
using Mosaik.Postcard;
using Mosaik.Primitives;
using PolyType;

namespace Mosaik.Jobs.Protocol.Outbox;

/// <summary>
/// The jobs that the commands of an application's state machine have enqueued (docs/protocol/outbox.md#state-machines). Queues are
/// identified by their names.
/// </summary>
/// <remarks>
/// The cursors and the rows' ids depend only on the log. Members therefore agree on what has been forwarded, even if their releases
/// serialize a job differently or only some of them know a queue.
/// </remarks>
internal sealed class CommandOutbox : OutboxRows
{
    private const int OrdinalBits = 24, IndexBits = 48;

    private byte[] _queueBytes = [];
    private string[] _queueNames = []; // the queues that the sender of the current command has declared
    private uint[] _jobCounts = []; // the current command's jobs for each of those queues
    private UInt128 _commandId;

    /// <summary>Returns the id of a command's first row for each queue. The ids of its further rows follow.</summary>
    public static UInt128 GetCommandId(ulong nonce, ulong index) => (((UInt128)nonce << IndexBits) | index) << OrdinalBits;

    public static UInt128 GetCommandId(UInt128 rowId) => rowId >> OrdinalBits << OrdinalBits;

    /// <summary>Returns the part of a snapshot chunk that <see cref="OutboxRows.Load"/> reads, or null if the chunk is not the outbox's.</summary>
    public static ReadOnlyMemory<byte>? Unwrap(ReadOnlyMemory<byte> chunk) =>
        chunk.Span.StartsWith(OutboxHeader.Marker) ? chunk[OutboxHeader.Marker.Length..] : default(ReadOnlyMemory<byte>?);

    /// <summary>Dequeues the outbox's chunks from the start of a snapshot. A snapshot from before the first header has none.</summary>
    public static CommandOutbox LoadPrefix(Queue<ReadOnlyMemory<byte>> chunks)
    {
        var outbox = new CommandOutbox();
        if (!chunks.TryPeek(out var first) || Unwrap(first) is null)
            return outbox;
        while (chunks.TryDequeue(out var chunk) && Unwrap(chunk) is { } page)
        {
            if (page.IsEmpty)
                return outbox;
            outbox.Load(page.Span);
        }

        throw new MosaikDecodeException("the outbox in the snapshot is incomplete", 0);
    }

    /// <summary>Takes a snapshot without copying any rows. The marker alone ends it, because the application's chunks may start with any bytes.</summary>
    public IEnumerable<ReadOnlyMemory<byte>> SavePrefix() =>
        HasQueues ? Save().Append(default).Select(static chunk => new ReadOnlyMemory<byte>([.. OutboxHeader.Marker, .. chunk.Span])) : [];

    public void BeginCommand(in OutboxHeader header, ulong index)
    {
        _commandId = GetCommandId(header.Nonce, index);
        Array.Clear(_jobCounts);
        if (header.Queues.SequenceEqual(_queueBytes))
            return;
        _queueBytes = header.Queues.ToArray();
        _queueNames = Encoding.UTF8.GetString(_queueBytes).Split('\n')[..^1];
        _jobCounts = new uint[_queueNames.Length];

        // The first command that names a queue gives the outbox its random id, whether or not this member creates a job for that command.
        foreach (var queue in _queueNames)
            Append(queue, initialCursor: new OutboxCursor(_commandId, Token: 0), []);
    }

    /// <summary>Adds a job of the current command. Returns false if the release that has sent the command did not publish to the queue yet.</summary>
    public bool TryAdd(string queue, byte[] job, long time)
    {
        var slot = Array.IndexOf(_queueNames, queue);
        if (slot >= 0)
            Append(queue, initialCursor: default, [new OutboxRow(_commandId + _jobCounts[slot]++, time, job)]);
        return slot >= 0;
    }
}

/// <summary>
/// The command that deletes forwarded rows. It repeats them, because the restore of a queue cannot run the state machine to recreate the
/// jobs that the queue's backup lacks. <c>Time</c> is in Unix milliseconds.
/// </summary>
[GenerateShape]
internal sealed partial record ForwardedRows(OutboxAck Ack, long Time, OutboxRow[] Rows)
{
    /// <summary>Returns null if the bytes are malformed.</summary>
    public static ForwardedRows? Decode(ReadOnlySpan<byte> bytes) =>
        PostcardSerializer.Default.TryDecode<ForwardedRows>(bytes, out var command, PostcardForm.Canonical).IsSuccess ? command : null;

    public byte[] Encode() => PostcardSerializer.Default.Encode(this);
}
