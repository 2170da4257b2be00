using System.Buffers.Binary;
using Mosaik.Groups.Protocol;
using Mosaik.Groups.Protocol.Calls;
using Mosaik.Jobs.Protocol.Outbox;
using Mosaik.Postcard;

namespace Mosaik.Tables.Protocol;

/// <summary>
/// What a table's backup records about the jobs for one queue (docs/protocol/outbox.md#restoring). The ledger reads a snapshot's outbox and
/// the commands after it, but none of the table's rows. It therefore also lists the jobs of rejected transactions, which no batch names.
/// The backup of a state machine shows which commands exist, but has their jobs only once they are in a snapshot or an acknowledgement.
/// </summary>
/// <param name="address">The queue's address.</param>
/// <param name="since">The time before which acknowledged jobs are dropped to save memory, in Unix milliseconds.</param>
internal sealed class OutboxLedger(string address, long since)
{
    private readonly Dictionary<UInt128, OutboxRow> _rows = [];
    private readonly List<OutboxAck> _acks = [];
    private readonly List<long> _writeTimes = [];
    private readonly HashSet<UInt128> _commandIds = [];
    private SnapshotPart _nextPart;

    private enum SnapshotPart
    {
        Clock,
        Sessions,
        Header,
        Outbox,
    }

    /// <summary>The table's cursor at the end, or null if the snapshot has none and no batch was acknowledged since.</summary>
    public OutboxCursor? Cursor { get; private set; }

    public long Bytes => _rows.Values.Sum(static row => (long)row.Job.Length);

    public bool Contains(UInt128 rowId) => _rows.ContainsKey(rowId) || _commandIds.Contains(CommandOutbox.GetCommandId(rowId));

    /// <summary>Returns the time of the table's last known command up to a time, or null.</summary>
    public long? FindLastWriteTime(long maxTime) => _writeTimes.Where(time => time <= maxTime).Max(static time => (long?)time);

    /// <summary>Reads the next chunk of the snapshot. Returns false when the rows begin, so that the remaining chunks are not needed.</summary>
    public bool TryLoad(byte[] chunk)
    {
        switch (_nextPart)
        {
            case SnapshotPart.Sessions when !PostcardSerializer.Default.Decode<SavedSessions>(chunk, PostcardForm.Canonical).IsLast:
                return true;
            case SnapshotPart.Header:
                _writeTimes.Add(PostcardSerializer.Default.Decode<SavedTable>(chunk, PostcardForm.Canonical).Time);
                break;
            case SnapshotPart.Outbox:
                return TryLoadOutbox(chunk);
        }

        _nextPart++;
        return true;
    }

    public void Apply(ReadOnlySpan<byte> command, long time)
    {
        if (time >= since && _writeTimes.LastOrDefault() != time)
            _writeTimes.Add(time);
        switch (command is [>= TableCommand.FirstTagOfLevel3, ..] ? TableCommand.Decode(command) : null)
        {
            case TableCommand.IBatch batch:
                var writes = batch.Proposals.SelectMany(static proposal => proposal.Writes);
                foreach (var write in writes.Where(write => write.Kind == WriteKind.Enqueue && TableOutbox.GetQueueAddress(write) == address))
                {
                    var id = BinaryPrimitives.ReadUInt128LittleEndian(write.Content);
                    _rows.TryAdd(id, new OutboxRow(id, time, write.Content[TableOutbox.RowIdBytes..]));
                }

                break;
            case TableCommand.Acknowledge { Ack: var ack }:
                Acknowledge(ack, time);
                break;
        }
    }

    /// <summary>Reads the next chunk of a state machine's snapshot. Returns false when the outbox ends.</summary>
    public bool TryLoadFromMachine(byte[] chunk) => CommandOutbox.Unwrap(chunk) is { } page && TryLoadOutbox(page.Span);

    public void ApplyFromMachine(ReadOnlySpan<byte> command, ulong index)
    {
        var header = OutboxHeader.Find(command);
        if (header is { IsPresent: true, IsAcknowledgement: false })
            _commandIds.Add(CommandOutbox.GetCommandId(header.Nonce, index));
        if (!header.IsAcknowledgement || ForwardedRows.Decode(header.Payload) is not var (ack, time, rows, _))
            return;
        _writeTimes.Add(time); // the application's commands may have no time
        if (time >= since && ack.Queue == address)
            Array.ForEach(rows, row => _rows.TryAdd(row.Id, row));
        Acknowledge(ack, time);
    }

    /// <summary>Adds the ledger of the preceding part of the backup. The two may overlap, or belong to different histories.</summary>
    public void Prepend(OutboxLedger earlier)
    {
        _acks.InsertRange(0, earlier._acks);
        foreach (var (id, row) in earlier._rows)
            _rows.TryAdd(id, row);
    }

    /// <summary>
    /// Follows the tokens from the table's cursor back to a queue's receipt, and returns the batches in between, oldest first. The table has
    /// deleted their jobs, but the queue lacks them. Returns null if the ledger does not connect the two.
    /// </summary>
    public List<(OutboxReceipt Receipt, OutboxRow[] Rows)>? FindMissingBatches(OutboxReceipt? receipt)
    {
        List<(OutboxReceipt, OutboxRow[])> batches = [];
        var (token, queueToken) = (Cursor?.Token ?? 0, receipt?.Token ?? 0);
        if (receipt?.PreviousToken == token && Array.TrueForAll(receipt.Ids, Contains))
            return batches; // a batch was in flight, and the next forwarder acknowledges it
        for (var i = _acks.Count - 1; i >= 0 && token != queueToken; i--)
        {
            var ack = _acks[i];
            if (ack.Token != token)
                continue;
            token = ack.ExpectedCursor.Token;
            batches.Add((new OutboxReceipt(ack.ExpectedCursor.OutboxId, token, ack.Token, ack.Ids), [.. ack.Ids.Where(_rows.ContainsKey).Select(id => _rows[id])]));
        }

        batches.Reverse();
        return token == queueToken ? batches : null;
    }

    private void Acknowledge(OutboxAck ack, long time)
    {
        if (ack.Queue != address || ack.ExpectedCursor != (Cursor ?? ack.ExpectedCursor with { Token = 0 }))
            return;
        Cursor = ack.ExpectedCursor with { Token = ack.Token };
        if (time < since)
            Array.ForEach(ack.Ids, id => _rows.Remove(id));
        else if (ack.Token != ack.ExpectedCursor.Token) // discarded jobs keep the token
            _acks.Add(ack);
    }

    private bool TryLoadOutbox(ReadOnlySpan<byte> chunk)
    {
        if (chunk is not [OutboxRows.ChunkMarker, ..])
            return false;
        var page = PostcardSerializer.Default.Decode<SavedOutbox>(chunk, PostcardForm.Canonical).Page;
        if (page.Queue != address)
            return true;
        Cursor = page.Cursor;
        foreach (var row in page.Rows)
            _rows[row.Id] = row;
        return true;
    }
}
