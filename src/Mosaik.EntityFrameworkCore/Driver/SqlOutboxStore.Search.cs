using Microsoft.EntityFrameworkCore;
using Mosaik.Jobs.Driver;
using Mosaik.Jobs.Protocol.Outbox;
using static Mosaik.EntityFrameworkCore.Driver.OutboxSchema;

namespace Mosaik.EntityFrameworkCore.Driver;

// Lists and reads rows by their ids, for job control and for the rows that overtake a blocked row.
internal sealed partial class SqlOutboxStore
{
    public IEnumerable<string> GetAddresses(JobDriver queue) =>
        groupsContext.Cluster.GetLocalIds().Select(id => FormatAddress(queue, id)).Prepend(FormatAddress(queue, cluster: null));

    public ValueTask CatchUpAsync(TimeSpan timeout, CancellationToken cancellationToken) => default;

    public ValueTask<List<UInt128>> ListAsync(string queue, int maxRows, CancellationToken cancellationToken) => IsInMemory
        ? new((Memory.Read(queue, maxRows)?.Rows ?? []).Select(static row => row.Id).ToList())
        : RunInScopeAsync(db => QueryRows(db).Where(row => (string)row[Queue] == queue).OrderBy(row => (long)row[Position]).Take(maxRows)
            .Select(row => FromGuid((Guid)row[Id])).ToListAsync(cancellationToken));

    public ValueTask<OutboxPage?> ReadAsync(string queue, HashSet<UInt128> ids, CancellationToken cancellationToken) =>
        IsInMemory ? new(ReadFromMemory(queue, ids)) : ReadFromDatabaseAsync(queue, ids, cancellationToken);

    public ValueTask<List<RowSummary>> FindAllAsync(string queue, string jobId, CancellationToken cancellationToken) => IsInMemory
        ? new(RowSummary.FindAll(Memory.Read(queue, int.MaxValue)?.Rows ?? [], jobId))
        : RunInScopeAsync(db => FindInDatabaseAsync(db, queue, jobId, cancellationToken));

    // The rows are read in pages, because a retrying execution strategy buffers the whole result of a query.
    private static async Task<List<RowSummary>> FindInDatabaseAsync(DbContext db, string queue, string jobId, CancellationToken cancellationToken)
    {
        List<RowSummary> matches = [];
        for (var lastPosition = long.MinValue; ;)
        {
            var remaining = QueryRows(db).Where(row => (string)row[Queue] == queue && (long)row[Position] > lastPosition).OrderBy(row => (long)row[Position]);
            var sizes = await remaining.Select(row => EF.Property<byte[]>(row, Job).Length).Take(OutboxBatch.MaxJobs)
                .ToListAsync(cancellationToken).ConfigureAwait(false);
            var page = await remaining.Take(Math.Max(1, OutboxPage.CountJobsThatFit(sizes)))
                .Select(row => new { Position = (long)row[Position], Row = new OutboxRow(FromGuid((Guid)row[Id]), 0, (byte[])row[Job]) })
                .ToListAsync(cancellationToken).ConfigureAwait(false);
            matches.AddRange(RowSummary.FindAll(page.Select(static item => item.Row), jobId));
            if (page.Count == 0 || (sizes.Count < OutboxBatch.MaxJobs && page.Count >= sizes.Count)) // do not chase a busy application's new rows
                return matches;
            lastPosition = page[^1].Position;
        }
    }

    private OutboxPage? ReadFromMemory(string queue, HashSet<UInt128> ids) =>
        Memory.Read(queue, int.MaxValue) is { } page && Array.FindAll(page.Rows, row => ids.Contains(row.Id)) is [_, ..] rows ? page with { Rows = rows } : null;

    private ValueTask<OutboxPage?> ReadFromDatabaseAsync(string queue, HashSet<UInt128> ids, CancellationToken cancellationToken) => RunInScopeAsync(async db =>
    {
        var guids = ids.Order().Select(ToGuid).ToList();
        var rows = QueryRows(db).Where(row => (string)row[Queue] == queue && guids.Contains((Guid)row[Id]));
        OutboxPage? page;
        do
            page = await ReadPageAsync(db, queue, rows, ids.Count, cancellationToken).ConfigureAwait(false);
        while (page is null && await rows.AnyAsync(cancellationToken).ConfigureAwait(false)); // another forwarder has moved the cursor
        return page;
    });
}
