using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;
using Mosaik.Collections;
using Mosaik.Diagnostics;
using Mosaik.Networking;
using Mosaik.Primitives;
using Mosaik.Waiting;
using Orleans;
using Orleans.Runtime;
using Key = (long Hash, string Type, string Grain, string Name);
using Schedule = (long StartTicks, long PeriodTicks);

namespace Mosaik.Orleans.Driver;

/// <summary>Stores reminders ordered by grain hash, so that each silo's segment of the consistent hash ring is a contiguous key range.</summary>
internal sealed class ReminderTable : IReminderTable, IAsyncDisposable, IDisposable
{
    private static readonly TimeSpan RetryDelay = TimeSpan.FromSeconds(1);

    private readonly Table<Key, Schedule> _table;
    private readonly IServiceProvider _services;
    private readonly MosaikTableOptions _options;
    private readonly IDisposable _findingsRegistration;

    public ReminderTable(IServiceProvider services)
    {
        (_services, _options) = (services, services.GetRequiredService<IOptions<MosaikTableOptions>>().Value);
        _table = SiloTables.Open<Key, Schedule>(services, "reminders", _options, "UseMosaikReminders");
        _findingsRegistration = _table.SharedInstance.Group.NodeContext.Discovery.Driver.Node.Findings.Register(GetFindings);
    }

    // A restore raises the revision to its time in microseconds, so the reminders that a copy has registered itself have higher revisions.
    private ulong LastPausedRevision =>
        _options.ResumeCopiedReminders ? 0 : 1000 * (ulong)(_table.SharedInstance.Group.When.Status.Current.Core.History?.CopiedAt ?? 0);

    public async Task<ReminderTableData> ReadRows(GrainId grainId)
    {
        var (hash, type, grain, _) = CreateKey(grainId, "");
        return new((await GetLatestSnapshotAsync().ConfigureAwait(false)).StartingWith((hash, type, grain)).Select(ToEntry));
    }

    public Task<ReminderTableData> ReadRows(uint begin, uint end) => ReadRows(begin, end, CancellationToken.None);

    /// <summary>
    /// Reads the reminders whose grain hash lies between <paramref name="begin"/> (exclusive) and <paramref name="end"/> (inclusive). The
    /// range may wrap around the hash ring.
    /// </summary>
    /// <remarks>
    /// If no quorum is available, this method retries until the silo stops, because a failure is costly. Orleans retries a failed range
    /// read only after minutes. If the initial read fails three times, Orleans also rejects all reminder registrations until a read
    /// succeeds.
    /// </remarks>
    public async Task<ReminderTableData> ReadRows(uint begin, uint end, CancellationToken cancellationToken)
    {
        var siloStopping = _services.GetService<IHostApplicationLifetime>()?.ApplicationStopping ?? default;
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, siloStopping);
        var snapshot = await WaitForLatestSnapshotAsync(stop.Token).TranslateErrorsAsync().ConfigureAwait(false);
        var rows = begin < end ? GetRange(begin, end) : GetRange(begin, uint.MaxValue).Concat(GetRange(afterHash: -1, end));
        var lastPaused = new Revision(LastPausedRevision); // Orleans starts only the reminders that this method returns
        return new(rows.Where(row => row.Revision > lastPaused).Select(ToEntry));

        IEnumerable<TableRow<Key, Schedule>> GetRange(long afterHash, long lastHash) => snapshot.Range(KeyAfter(afterHash), KeyAfter(lastHash));
        static Key KeyAfter(long hash) => (hash + 1, "", "", ""); // the smallest key with a greater hash
    }

    public async Task<ReminderEntry?> ReadRow(GrainId grainId, string reminderName) =>
        await _table.GetAsync(CreateKey(grainId, reminderName)).TranslateErrorsAsync().ConfigureAwait(false) is { } row ? ToEntry(row) : null;

    public async Task<string?> UpsertRow(ReminderEntry entry)
    {
        var start = entry.StartAt.Kind == DateTimeKind.Local ? entry.StartAt.ToUniversalTime() : entry.StartAt;
        var key = CreateKey(entry.GrainId, entry.ReminderName);
        var revision = await _table.SetAsync(key, (start.Ticks, entry.Period.Ticks)).TranslateErrorsAsync().ConfigureAwait(false);
        return revision.ToString(); // the ETag
    }

    public async Task<bool> RemoveRow(GrainId grainId, string reminderName, string eTag)
    {
        if (string.IsNullOrEmpty(eTag))
            return false;
        var key = CreateKey(grainId, reminderName);
        return await _table.CompareAndRemoveAsync(key, SiloTables.ParseETag(eTag)).TranslateErrorsAsync().ConfigureAwait(false);
    }

    public async Task TestOnlyClearTable()
    {
        var snapshot = await GetLatestSnapshotAsync().ConfigureAwait(false);
        await Task.WhenAll(snapshot.Select(row => _table.RemoveAsync(row.Key).TranslateErrorsAsync())).ConfigureAwait(false);
    }

    public ValueTask DisposeAsync()
    {
        _findingsRegistration.Dispose();
        return _table.DisposeAsync();
    }

    public void Dispose() => NodeWork.Block(() => DisposeAsync().AsTask());

    private static Key CreateKey(GrainId grain, string name) =>
        (grain.GetUniformHashCode(), SiloTables.FormatId(grain.Type.AsSpan()), SiloTables.FormatId(grain.Key.AsSpan()), name);

    private static ReminderEntry ToEntry(TableRow<Key, Schedule> row) => new()
    {
        GrainId = new GrainId(new GrainType(SiloTables.ParseId(row.Key.Type)), SiloTables.ParseId(row.Key.Grain)),
        ReminderName = row.Key.Name,
        StartAt = new DateTime(row.Value.StartTicks, DateTimeKind.Utc),
        Period = new TimeSpan(row.Value.PeriodTicks),
        ETag = row.Revision.ToString(),
    };

    private Finding[] GetFindings() => LastPausedRevision == 0 ? [] :
    [
        new("copy-paused", FindingLevel.Notice, "The copied Orleans reminders are paused.",
            "The reminders were restored from the backup of a network with another name.", "A copied reminder does not fire until its grain registers it again.",
            "To resume all reminders, set the option ResumeCopiedReminders of UseMosaikReminders."),
    ];

    private async ValueTask<TableSnapshot<Key, Schedule>> WaitForLatestSnapshotAsync(CancellationToken stop)
    {
        while (true)
        {
            try
            {
                await _table.CatchUpAsync(CancellationToken.None).ConfigureAwait(false);
                return _table.Snapshot();
            }
            catch (MosaikException error) when (error is not NetworkClosedException)
            {
                // Retry without logging. The table already logs why it is unavailable and reports the reason to the health checks.
                await new Signal().WaitAsync(RetryDelay, stop).ConfigureAwait(false); // a delay: the signal is never set
            }
        }
    }

    private async Task<TableSnapshot<Key, Schedule>> GetLatestSnapshotAsync()
    {
        await _table.CatchUpAsync().TranslateErrorsAsync().ConfigureAwait(false);
        return _table.Snapshot();
    }
}
