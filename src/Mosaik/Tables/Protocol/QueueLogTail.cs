using Mosaik.Jobs.Protocol.Outbox;

namespace Mosaik.Tables.Protocol;

/// <summary>
/// The last commands in a queue's backup. Decides where to truncate them, so that no job belongs to a transaction that a table's backup
/// lacks (docs/protocol/outbox.md#restoring). Tokens and row ids prove such a loss, so a wrong clock never causes a truncation.
/// </summary>
/// <param name="normalLagMs">How far a backup is behind while its store works.</param>
internal sealed class QueueLogTail(long normalLagMs)
{
    /// <summary>The longest period that a queue gives up, together with the jobs that other publishers enqueued in it.</summary>
    public const long MaxTruncationMs = 5 * TimeSpan.MillisecondsPerMinute;

    private readonly List<(ulong Index, long Time)> _commands = [];
    private readonly List<Batch> _batches = [];

    public void AddCommand(ulong index, long time) => _commands.Add((index, time));

    /// <summary>Records a batch of the last command, whether or not the queue accepted it. <paramref name="table"/> identifies the sender.</summary>
    public void AddBatch(OutboxBatch batch, string? table) => _batches.Add(new(
        _commands[^1].Index, _commands[^1].Time, table, new(batch.OutboxId, batch.ExpectedToken), batch.Token, [.. batch.Jobs.Select(static job => job.Id)]));

    /// <summary>Returns the first command that the queue must not apply, or null if the table has lost nothing that the queue knows.</summary>
    public (ulong Index, long Time)? FindFirstDiscarded(string table, OutboxLedger ledger)
    {
        var token = ledger.Cursor?.Token ?? 0;
        var batches = _batches.Where(batch => ledger.Cursor is { } cursor ? batch.Cursor.OutboxId == cursor.OutboxId : batch.Table == table)
            .ToLookup(batch => batch.Cursor.Token == token);

        // The table's backup lacks a transaction if the next batch has an unknown row, and an acknowledgement if another batch follows.
        var nextTokens = batches[true].SelectMany(static batch => batch.Ids.Select((_, i) => batch.Token ^ ((ulong)(i + 1) << 1))).ToHashSet();
        var proof = batches[true].Where(batch => !Array.TrueForAll(batch.Ids, ledger.Contains))
            .Concat(batches[false].Where(batch => nextTokens.Contains(batch.Cursor.Token))).MinBy(static batch => batch.Index);
        if (proof is null)
            return null;

        // Handlers may have completed jobs whose writes the table has lost too, so return to the table's last write. If the loss is within
        // the normal lag, an earlier last write only means that the table was idle.
        var endTime = _commands.Max(static command => command.Time);
        var earliestTime = endTime - (proof.Time >= endTime - normalLagMs ? normalLagMs : MaxTruncationMs);
        var time = Math.Max(earliestTime, ledger.FindLastWriteTime(proof.Time) ?? proof.Time - normalLagMs);
        return proof.Time < earliestTime ? null : _commands.Where(command => command.Time >= time).Min();
    }

    private sealed record Batch(ulong Index, long Time, string? Table, OutboxCursor Cursor, ulong Token, UInt128[] Ids);
}
