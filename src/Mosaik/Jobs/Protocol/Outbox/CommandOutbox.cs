using System.Collections.Immutable;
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
/// serialize a job differently. Each acknowledgement also records the <see cref="Backlog"/>, against which a replay corrects its rows.
/// </remarks>
internal sealed class CommandOutbox : OutboxRows
{
    private const int OrdinalBits = 24, IndexBits = 48;

    // For each queue, the last command that its recorded backlog covers, and how many jobs of that backlog this member lacks.
    private readonly SortedDictionary<string, (ulong LastIndex, int MissingCount)> _backlogs = new(StringComparer.Ordinal);
    private byte[] _queueBytes = [];
    private string[] _queueNames = []; // the queues that the sender of the current command has declared
    private uint[] _jobCounts = []; // the current command's jobs for each of those queues
    private UInt128 _commandId;
    private ulong _lastIndex; // the last command that has ended, or 0 after a snapshot

    /// <summary>The rows of the current command. They enter the outbox together, so that no backlog describes a part of a command.</summary>
    public List<(string Queue, OutboxRow Row)> NewRows { get; } = [];

    /// <summary>The queues whose recorded backlog does not cover the last command.</summary>
    public List<string> UnrecordedQueues => [.. Queues.Where(queue => _backlogs.GetValueOrDefault(queue).LastIndex < _lastIndex)];

    /// <summary>A queue for which this member's <c>Apply</c> has created fewer waiting jobs than the log records, or null.</summary>
    public string? IncompleteQueue => _backlogs.FirstOrDefault(static entry => entry.Value.MissingCount > 0).Key;

    public static string[] ParseQueues(ReadOnlySpan<byte> queues) => Encoding.UTF8.GetString(queues).Split('\n')[..^1];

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
        NewRows.Clear();
        if (header.Queues.SequenceEqual(_queueBytes))
            return;
        _queueBytes = header.Queues.ToArray();
        _queueNames = ParseQueues(_queueBytes);
        _jobCounts = new uint[_queueNames.Length];

        // The first command that names a queue gives the outbox its random id, whether or not this member creates a job for that command.
        foreach (var queue in _queueNames)
            Append(queue, initialCursor: new OutboxCursor(_commandId, Token: 0), []);
    }

    /// <summary>Adds a job of the current command. It is ignored if the release that has sent the command did not publish to the queue yet.</summary>
    public void Add(string queue, byte[] job, long time)
    {
        var slot = Array.IndexOf(_queueNames, queue);
        if (slot >= 0)
            NewRows.Add((queue, new OutboxRow(_commandId + _jobCounts[slot]++, time, job)));
    }

    public void EndCommand()
    {
        _lastIndex = GetIndex(_commandId);
        foreach (var (queue, row) in NewRows)
            Append(queue, initialCursor: default, [row]);
    }

    /// <summary>Describes the rows that remain after an acknowledgement of the given rows.</summary>
    public Backlog GetBacklog(string queue, OutboxRow[] forwardedRows)
    {
        var rows = Find(queue)?.Rows ?? [];
        var (commands, end) = GetCommands(forwardedRows);
        var forwardedIds = Array.ConvertAll(forwardedRows, static row => row.Id).ToHashSet();
        var waitingRows = rows.Where(row => !forwardedIds.Contains(row.Id));
        var rest = waitingRows.TakeWhile(row => GetIndex(row.Id) < end).Where(row => commands.Contains(GetIndex(row.Id))).Take(OutboxBatch.MaxJobs + 1).ToArray();
        return new(
            waitingRows.FirstOrDefault() is { } first ? GetIndex(first.Id) : _lastIndex + 1, Math.Max(_lastIndex, rows.IsEmpty ? 0 : GetIndex(rows[^1].Id)),
            rows.Count - forwardedRows.Length, OutboxPage.CountJobsThatFit(rest.Select(static row => row.Job.Length)) == rest.Length ? rest : null);
    }

    /// <summary>Deletes the forwarded rows, and the rows that only this release's <c>Apply</c> creates for finished or partly forwarded commands.</summary>
    public void Acknowledge(ForwardedRows command)
    {
        var (queue, backlog) = (command.Ack.Queue, command.Backlog);
        if (Find(queue)?.Cursor != command.Ack.ExpectedCursor)
            return;
        Acknowledge(command.Ack);
        var (commands, end) = GetCommands(backlog.Rest is null ? [] : command.Rows);
        var oldestRows = GetRows().TakeWhile(row => GetIndex(row.Id) < Math.Max(end, backlog.FirstIndex)).ToList();
        var correctRows = oldestRows.Where(row => GetIndex(row.Id) >= backlog.FirstIndex && !commands.Contains(GetIndex(row.Id))).Concat(backlog.Rest ?? []);
        if (!correctRows.Select(static row => row.Id).ToHashSet().SetEquals(oldestRows.Select(static row => row.Id)))
            ReplaceOldest(queue, oldestRows.Count, [.. correctRows.OrderBy(static row => GetIndex(row.Id))]);
        var (rows, count) = (GetRows(), GetRows().Count);
        while (count > 0 && GetIndex(rows[count - 1].Id) > backlog.LastIndex)
            count--;
        _backlogs[queue] = (backlog.LastIndex, backlog.Count - count);

        ImmutableList<OutboxRow> GetRows() => Find(queue)?.Rows ?? [];
    }

    private static ulong GetIndex(UInt128 rowId) => (ulong)(rowId >> OrdinalBits) & ((1UL << IndexBits) - 1);

    // The indexes are searched only for the rows that precede the end, of which there are usually none.
    private static (ulong[] Indexes, ulong End) GetCommands(OutboxRow[] rows) =>
        (Array.ConvertAll(rows, static row => GetIndex(row.Id)), rows is [.., var last] ? GetIndex(last.Id) + 1 : 0);
}

/// <summary>The rows that still wait for a queue after an acknowledgement, according to its sender.</summary>
/// <param name="FirstIndex">All commands before this log index are finished.</param>
/// <param name="LastIndex">The last command that the sender has applied.</param>
/// <param name="Count">The number of waiting rows up to that command.</param>
/// <param name="Rest">The waiting rows of the commands whose rows are acknowledged, or null if they exceed one batch.</param>
internal sealed record Backlog(ulong FirstIndex, ulong LastIndex, int Count, OutboxRow[]? Rest);

/// <summary>
/// The command that deletes forwarded rows. It repeats them, because the restore of a queue cannot run the state machine to recreate the
/// jobs that the queue's backup lacks. <c>Time</c> is in Unix milliseconds.
/// </summary>
[GenerateShape]
internal sealed partial record ForwardedRows(OutboxAck Ack, long Time, OutboxRow[] Rows, Backlog Backlog)
{
    /// <summary>Returns null if the bytes are malformed.</summary>
    public static ForwardedRows? Decode(ReadOnlySpan<byte> bytes) =>
        PostcardSerializer.Default.TryDecode<ForwardedRows>(bytes, out var command, PostcardForm.Canonical).IsSuccess ? command : null;

    public byte[] Encode() => PostcardSerializer.Default.Encode(this);
}
