using Mosaik.Backups.Driver;
using Mosaik.Backups.Protocol;
using Mosaik.Collections.Driver;
using Mosaik.Groups.Driver;
using Mosaik.Groups.Protocol;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Jobs.Driver;
using Mosaik.Jobs.Driver.Outbox;
using Mosaik.Jobs.Protocol;
using Mosaik.Jobs.Protocol.Outbox;
using Mosaik.Postcard;
using Mosaik.Tables.Protocol;
using Mosaik.Tables.Protocol.Databases;

namespace Mosaik.Tables.Driver;

/// <summary>
/// Makes a restored work queue agree with the tables whose outboxes feed it (docs/protocol/outbox.md#restoring). Groups upload independently,
/// so their backups end at different moments. The queue adapts and the tables do not, so the groups can be restored in any order.
/// A database has one outbox, so it counts as one table. So does a state machine that enqueues jobs.
/// </summary>
/// <remarks>This class only downloads. <see cref="QueueLogTail"/> decides what to drop, and <see cref="OutboxLedger"/> what to add.</remarks>
internal sealed class QueueRestore(GroupBackup group, BackupReader reader, QueueInstance instance) : IRestoreAdjuster
{
    private readonly List<Source> _sources = [];
    private readonly List<(OutboxReceipt Receipt, OutboxRow[] Rows)> _missingBatches = [];
    private long _ledgersStartAt;
    private bool _isPlanning, _hasMismatch;

    // The tables that RestoreFrom takes from the store that the queue does not use, and the time to which they return.
    private readonly Dictionary<string, (BackupReader Store, DateTimeOffset? Time)> _otherOrigins = new(StringComparer.Ordinal);

    private JobDriver Queue => instance.Driver;

    private long NormalLagMs => (long)(group.NodeBackup.Settings.Interval + UploadCore.MinInterval).TotalMilliseconds;

    public static IRestoreAdjuster? Create(GroupBackup group, BackupReader reader) =>
        group.Context.Options.OwningService is QueueInstance instance ? new QueueRestore(group, reader, instance) : null;

    /// <summary>Whether a group is a table or state machine that has committed jobs, or a work queue that has received jobs from an outbox.</summary>
    public static bool UsesOutbox(GroupContext group) => group.Options.OwningService switch
    {
        QueueInstance { Driver: { } queue } => queue.Read(static replica => replica.Receipts.Bytes > 0),
        CollectionInstance { CustomStateMachine: TableMachine table } => table.Driver.ReadLocked(static core => core.Outbox.HasQueues),
        _ => group.Outbox is GroupOutbox outbox && outbox.Read(static core => core.HasQueues),
    };

    /// <summary>Whether jobs have entered or left a table's outbox, or have reached a queue from such an outbox, since a point of that group.</summary>
    /// <exception cref="BackupException">The backup cannot be read.</exception>
    public static async Task<bool> HasOutboxJobsAfterAsync(GroupBackup group, BackupReader reader, RestorePoint point)
    {
        if (group.Context.Options.OwningService is QueueInstance queue)
            return await new QueueRestore(group, reader, queue) { _isPlanning = true }.HasReceivedJobsAfterAsync(point).ConfigureAwait(false);
        var pages = group.Context.Options.OwningService is CollectionInstance { CustomStateMachine: TableMachine table }
            ? table.Driver.ReadLocked(static core => core.Outbox.ReadAll())
            : (group.Context.Outbox as GroupOutbox)?.Read(static core => core.ReadAll()) ?? [];
        foreach (var page in pages)
        {
            var ledger = await ReadLedgerAsync(new OutboxLedger(page.Queue, since: long.MaxValue), reader, point, group.StopToken).ConfigureAwait(false);
            if (page.Cursor.Token != (ledger.Cursor?.Token ?? 0) || !page.Rows.All(row => ledger.Contains(row.Id)))
                return true;
        }

        return false;
    }

    public async Task<(bool NeedsAdjustment, bool IsUnreconciled, string? Note)> CompareSurvivorAsync(RestorePoint point, bool isComplete)
    {
        _isPlanning = true;
        var (_, lastIndex) = await ChoosePointAsync(point).ConfigureAwait(false);
        await ReadMissingDataAsync().ConfigureAwait(false);
        var needsAdjustment = isComplete && (lastIndex != ulong.MaxValue || _missingBatches.Count > 0 || _hasMismatch);
        var isUncertain = _sources.Exists(source => source.Ledger.Cursor is not null && (!isComplete || (source.MayBeAhead && FindOpenTable(source.Point) is not null)));
        return (needsAdjustment, isUncertain, isUncertain
            ? "it cannot be compared with its tables, so it may lack jobs or have jobs of lost transactions; Mosaik:RestoreFrom avoids that"
            : needsAdjustment ? "its jobs are adjusted to its tables" : null);
    }

    public async Task<(RestorePoint Point, ulong LastIndex)> ChoosePointAsync(RestorePoint plannedPoint)
    {
        var tables = await ListTablesAsync(reader).ConfigureAwait(false);
        if (!_isPlanning && !group.IsRollingBack)
            await AddOtherOriginsAsync(tables).ConfigureAwait(false);
        Report(null);
        _ledgersStartAt = plannedPoint.Time - (2 * QueueLogTail.MaxTruncationMs);
        foreach (var batch in tables.Chunk(BackupReader.MaxParallelRequests))
        {
            var reads = batch.Select(table => ReadSourceAsync(table.Directory, table.Name, plannedPoint.RequestedTime));
            _sources.AddRange((await Task.WhenAll(reads).ConfigureAwait(false)).OfType<Source>());
        }

        var exactSources = _sources.FindAll(static source => !source.MayBeAhead);
        if (exactSources.Count == 0 || plannedPoint.Snapshot is null)
            return (plannedPoint, ulong.MaxValue);
        var tail = new QueueLogTail(NormalLagMs);
        var segments = await ReadTailAsync(plannedPoint, tail).ConfigureAwait(false);
        if (exactSources.Min(source => tail.FindFirstDiscarded(source.Point.Index.GroupDirectory, source.Ledger)) is not var (index, time))
            return (plannedPoint, ulong.MaxValue);
        if (plannedPoint.Time - time > 2 * NormalLagMs)
            Report($"the backup of a table ends early, so the queue has returned to {BackupLocation.FormatTime(time)} too");
        return (segments.First(segment => segment.Snapshot?.Name.Index < index), index - 1);
    }

    public async Task ReadMissingDataAsync()
    {
        foreach (var source in _sources)
        {
            if (source.Ledger.Cursor is { } cursor)
                await TryReadAsync(source.Name, () => ReadMissingBatchesAsync(source, Queue.Read(replica => replica.Receipts.Find(cursor.OutboxId)))).ConfigureAwait(false);
        }
    }

    public int Apply(bool isCopy) => Queue.AdjustRestoredReplica(_missingBatches, isCopy);

    private static async Task<OutboxLedger> ReadLedgerAsync(OutboxLedger ledger, BackupReader store, RestorePoint point, CancellationToken stopToken)
    {
        if (point.Epoch.Record.IsApplicationGroup)
            return await ReadMachineLedgerAsync(ledger, store, point, stopToken).ConfigureAwait(false);
        var outboxLevel = point.Epoch.Record.IsOfType(DatabaseKind.Instance.Name) ? 1 : TableOutbox.RequiredFeatureLevel;
        if (point.Snapshot?.Manifest.FeatureLevel >= outboxLevel)
            await store.ReadStateChunksAsync(point, stopToken).AllAsync(chunks => chunks.TrueForAll(ledger.TryLoad), stopToken).ConfigureAwait(false);
        await foreach (var (_, time, command) in store.ReadCommandsAsync(point, stopToken).ConfigureAwait(false))
            ledger.Apply(command.Span, time);
        return ledger;
    }

    private static async Task<OutboxLedger> ReadMachineLedgerAsync(OutboxLedger ledger, BackupReader store, RestorePoint point, CancellationToken stopToken)
    {
        var (level, index) = (point.Snapshot?.Manifest.FeatureLevel ?? 1, point.Snapshot?.Name.Index ?? 0);
        if (level < OutboxHeader.BaseLevel && point.Snapshot is var (name, manifest)) // skips a snapshot that consists of the log before the outbox
            point = point with { Snapshot = (name, manifest with { ContainsLogEntries = false }) };
        else if (point.Snapshot is (_, { ContainsLogEntries: true }))
            (level, index) = (1, 0);
        else
            await store.ReadStateChunksAsync(point, stopToken).AllAsync(chunks => chunks.TrueForAll(ledger.TryLoadFromMachine), stopToken).ConfigureAwait(false);
        await foreach (var entries in store.ReadEntriesAsync(point, stopToken).ConfigureAwait(false))
        {
            foreach (var entry in entries)
            {
                index++;
                level = Math.Max(level, ConfigEntry.ReadFeatureLevel(entry.Bytes.Span));
                if (level >= OutboxHeader.BaseLevel && entry.Bytes.Span is [(byte)EntryKind.Command, .. var command])
                    ledger.ApplyFromMachine(command, index);
            }
        }

        return ledger;
    }

    // If a restore was committed without some groups, those return to the source again, and the others continue from the destination.
    private async Task AddOtherOriginsAsync(List<(string Directory, string Name)> tables)
    {
        if (group.NodeBackup is not { Committer.Digest: not null, Source: { } from, Destination: { } to } node)
            return;
        var (source, destination) = (CreateRetryingReader(from), CreateRetryingReader(to));
        var isQueueApplied = await IsAppliedAsync(group.GroupDirectory).ConfigureAwait(false);
        var origin = isQueueApplied ? (Store: source, Time: node.Settings.RestoreFrom?.Time) : (Store: destination, Time: null);
        foreach (var table in await ListTablesAsync(origin.Store).ConfigureAwait(false))
        {
            await TryReadAsync(table.Name, async () =>
            {
                if (await IsAppliedAsync(table.Directory).ConfigureAwait(false) == isQueueApplied)
                    return;
                _otherOrigins[table.Directory] = origin;
                tables.RemoveAll(other => other.Directory == table.Directory);
                tables.Add(table);
            }).ConfigureAwait(false);
        }

        BackupReader CreateRetryingReader(BackupReader store) => new(store.Client with { ShouldRetry = reader.Client.ShouldRetry });

        async Task<bool> IsAppliedAsync(string directory) => await node.Committer.IsAppliedAsync(
            await destination.ReadIndexAsync(directory, group.StopToken).ConfigureAwait(false), source, destination, group.StopToken).ConfigureAwait(false);
    }

    // A table that had forwarded nothing at the requested time reveals the id of its outbox only later.
    private async Task<bool> HasReceivedJobsAfterAsync(RestorePoint point)
    {
        _ledgersStartAt = long.MaxValue;
        foreach (var (directory, name) in await ListTablesAsync(reader).ConfigureAwait(false))
        {
            var cursor = (await ReadSourceAsync(directory, name, point.RequestedTime).ConfigureAwait(false))?.Ledger.Cursor;
            if ((cursor ?? (await ReadSourceAsync(directory, name, time: null).ConfigureAwait(false))?.Ledger.Cursor) is { OutboxId: var id }
                && Queue.Read(replica => replica.Receipts.Find(id)) is { } receipt && receipt.Token != cursor?.Token)
                return true;
        }

        return false;
    }

    private async Task ReadMissingBatchesAsync(Source source, OutboxReceipt? receipt)
    {
        var (name, store, point, ledger) = source;
        while (ledger.FindMissingBatches(receipt) is null && point.Snapshot?.Name.Time >= _ledgersStartAt && ledger.Bytes <= Queue.Options.MaxBytes
            && await store.FindPreviousSegmentAsync(point, group.StopToken).ConfigureAwait(false) is { } previous)
        {
            ledger.Prepend(await ReadLedgerAsync(store, previous).ConfigureAwait(false));
            point = previous;
        }

        if (ledger.FindMissingBatches(receipt) is { } batches)
            _missingBatches.AddRange(batches);
        else
            Report($"the backups of the queue and of the table \"{name}\" are too far apart");
    }

    /// <summary>Reads the end of the queue's log, and returns its segments, newest first.</summary>
    private async Task<List<RestorePoint>> ReadTailAsync(RestorePoint point, QueueLogTail tail)
    {
        List<RestorePoint> segments = [];
        await ReadSegmentAsync(point, ulong.MaxValue).ConfigureAwait(false);

        // A snapshot that was taken after a table's last upload may already contain jobs that the table has lost.
        await TryReadAsync(group.Name, async () =>
        {
            while (segments[^1].Snapshot is var (snapshot, _) && snapshot.Time >= point.Time - QueueLogTail.MaxTruncationMs
                && await reader.FindPreviousSegmentAsync(segments[^1], group.StopToken).ConfigureAwait(false) is { } previous && previous.Epoch == point.Epoch)
                await ReadSegmentAsync(previous, snapshot.Index).ConfigureAwait(false);
        }).ConfigureAwait(false);
        return segments;

        async Task ReadSegmentAsync(RestorePoint segment, ulong lastIndex)
        {
            segments.Add(segment);
            await foreach (var (index, time, bytes) in reader.ReadCommandsAsync(segment, group.StopToken).ConfigureAwait(false))
            {
                if (index > lastIndex || !JobCommandCodec.Instance.TryDecode(bytes.Span, out var command))
                    break; // loading reports a command that this release cannot decode
                tail.AddCommand(index, time);
                foreach (var batch in (command.Extension?.Controls ?? []).Select(static control => control.Batch).OfType<OutboxBatch>())
                    tail.AddBatch(batch, OutboxOrigin.FindTable(batch) is { } table ? BackupNames.GetGroupDirectory(table) : null);
            }
        }
    }

    private async Task<Source?> ReadSourceAsync(string directory, string name, DateTimeOffset? time)
    {
        Source? source = null;
        await TryReadAsync(name, async () =>
        {
            (var store, time) = _otherOrigins.GetValueOrDefault(directory, (reader, time));
            if (await store.FindRestorePointAsync(directory, time, group.StopToken).ConfigureAwait(false) is not { } point)
                return;

            // If a running cluster loads the end of its backup, as in a recovery, a surviving table may be ahead of its own backup.
            var exact = time is not null || !(_isPlanning || group.IsRollingBack) ? point
                : FindOpenTable(point) is { } table ? await table.Rollback.ExtendAsync(point, group.StopToken).ConfigureAwait(false) : null;
            source = new Source(name, store, point, await ReadLedgerAsync(store, exact ?? point).ConfigureAwait(false)) { MayBeAhead = exact is null };
        }).ConfigureAwait(false);
        return source;
    }

    private Task<List<(string Directory, string Name)>> ListTablesAsync(BackupReader store) => store.ListGroupsAsync(
        static record => record.IsOfType(TableKind.Instance.Name) || record.IsOfType(DatabaseKind.Instance.Name) || record.IsApplicationGroup, group.StopToken);

    private Task<OutboxLedger> ReadLedgerAsync(BackupReader store, RestorePoint point) =>
        ReadLedgerAsync(
            new OutboxLedger(point.Epoch.Record.IsApplicationGroup ? Queue.Name : TableOutboxStore.GetAddress(Queue), _ledgersStartAt), store, point, group.StopToken);

    // Damage outside the queue's own restore point must not prevent its restore.
    private async Task TryReadAsync(string name, Func<Task> read)
    {
        try
        {
            await read().ConfigureAwait(false);
        }
        catch (Exception error) when (error is BackupException { IsTransient: false } or PostcardDecodeException)
        {
            Report($"the backup of \"{name}\" could not be compared ({error.Message})");
        }
    }

    private GroupBackup? FindOpenTable(RestorePoint point) => group.NodeBackup.GetOpenGroups().Find(other => other.GroupDirectory == point.Index.GroupDirectory);

    private void Report(string? mismatch)
    {
        _hasMismatch = mismatch is not null;
        if (!_isPlanning)
            Queue.ReportRestoreMismatch(mismatch);
    }

    private sealed record Source(string Name, BackupReader Store, RestorePoint Point, OutboxLedger Ledger)
    {
        public bool MayBeAhead { get; init; }
    }
}
