using System.Globalization;
using Mosaik.Groups;
using Mosaik.Orleans.Protocol;
using Orleans;
using Orleans.Runtime;

namespace Mosaik.Orleans.Driver;

/// <summary>The table as a silo uses it: every read shows all that was written before.</summary>
internal sealed class MembershipTable(TableGroup group) : IMembershipTable
{
    /// <summary>The first silos of a cluster wait here for each other.</summary>
    public async Task InitializeMembershipTableAsync(bool tryInitTableVersion, CancellationToken cancellationToken = default) =>
        await group.When.Online().WaitAsync(cancellationToken).ConfigureAwait(false);

    public Task DeleteMembershipTableEntriesAsync(string clusterId, CancellationToken cancellationToken = default) => clusterId == group.ClusterId
        ? group.ExecuteAsync(new TableCommand.Clear(), cancellationToken)
        : Task.CompletedTask; // this table has no rows of other clusters

    public Task CleanupDefunctSiloEntriesAsync(DateTimeOffset beforeDate, CancellationToken cancellationToken = default) =>
        group.ExecuteAsync(new TableCommand.Sweep(beforeDate.UtcTicks), cancellationToken);

    public Task<MembershipTableData> ReadRowAsync(SiloAddress key, CancellationToken cancellationToken = default) =>
        ReadAsync(key.ToParsableString(), cancellationToken);

    public Task<MembershipTableData> ReadAllAsync(CancellationToken cancellationToken = default) => ReadAsync(null, cancellationToken);

    public Task<bool> InsertRowAsync(MembershipEntry entry, TableVersion tableVersion, CancellationToken cancellationToken = default) =>
        WriteAsync(entry, null, tableVersion, cancellationToken);

    public Task<bool> UpdateRowAsync(MembershipEntry entry, string etag, TableVersion tableVersion, CancellationToken cancellationToken = default) =>
        WriteAsync(entry, RevisionOf(etag), tableVersion, cancellationToken);

    public Task UpdateIAmAliveAsync(MembershipEntry entry, CancellationToken cancellationToken = default) =>
        group.ExecuteAsync(new TableCommand.Alive(entry.SiloAddress.ToParsableString(), entry.IAmAliveTime.Ticks), cancellationToken);

    Task IMembershipTable.InitializeMembershipTable(bool tryInitTableVersion) => InitializeMembershipTableAsync(tryInitTableVersion);

    Task IMembershipTable.DeleteMembershipTableEntries(string clusterId) => DeleteMembershipTableEntriesAsync(clusterId);

    Task IMembershipTable.CleanupDefunctSiloEntries(DateTimeOffset beforeDate) => CleanupDefunctSiloEntriesAsync(beforeDate);

    Task<MembershipTableData> IMembershipTable.ReadRow(SiloAddress key) => ReadRowAsync(key);

    Task<MembershipTableData> IMembershipTable.ReadAll() => ReadAllAsync();

    Task<bool> IMembershipTable.InsertRow(MembershipEntry entry, TableVersion tableVersion) => InsertRowAsync(entry, tableVersion);

    Task<bool> IMembershipTable.UpdateRow(MembershipEntry entry, string etag, TableVersion tableVersion) => UpdateRowAsync(entry, etag, tableVersion);

    Task IMembershipTable.UpdateIAmAlive(MembershipEntry entry) => UpdateIAmAliveAsync(entry);

    private static string TagOf(long revision) => revision.ToString(CultureInfo.InvariantCulture);

    /// <summary>A tag that this table has not given out matches nothing.</summary>
    private static long RevisionOf(string? tag) => long.TryParse(tag, NumberStyles.None, CultureInfo.InvariantCulture, out var revision) ? revision : -1;

    private static DateTime TimeOf(long ticks) => new(ticks, DateTimeKind.Utc);

    private static Row RowOf(MembershipEntry entry) => new(
        entry.SiloAddress.ToParsableString(), (int)entry.Status, entry.ProxyPort, entry.HostName, entry.SiloName, entry.RoleName, entry.UpdateZone,
        entry.FaultZone, entry.StartTime.Ticks, entry.IAmAliveTime.Ticks,
        [.. entry.SuspectTimes?.Select(static vote => new Suspicion(vote.Item1.ToParsableString(), vote.Item2.Ticks)) ?? []]);

    private static MembershipEntry EntryOf(Row row) => new()
    {
        SiloAddress = SiloAddress.FromParsableString(row.Silo),
        Status = (SiloStatus)row.Status,
        ProxyPort = row.ProxyPort,
        HostName = row.HostName!, // as it was given
        SiloName = row.SiloName!, // the same
        RoleName = row.RoleName,
        UpdateZone = row.UpdateZone,
        FaultZone = row.FaultZone,
        StartTime = TimeOf(row.StartedAt),
        IAmAliveTime = TimeOf(row.AliveAt),
        SuspectTimes = row.Suspicions is []
            ? null // as in a new entry
            : [.. row.Suspicions.Select(static vote => Tuple.Create(SiloAddress.FromParsableString(vote.Silo), TimeOf(vote.At)))],
    };

    private async Task<MembershipTableData> ReadAsync(string? silo, CancellationToken cancellationToken)
    {
        var table = await group.ReadAsync(silo, Consistency.Strong, cancellationToken).ConfigureAwait(false);
        return new MembershipTableData(
            [.. table.Rows.Select(static row => Tuple.Create(EntryOf(row), TagOf(row.Revision)))], new TableVersion(table.Version, TagOf(table.Revision)));
    }

    private async Task<bool> WriteAsync(MembershipEntry entry, long? revision, TableVersion version, CancellationToken cancellationToken)
    {
        var write = new TableCommand.Write(RowOf(entry), revision, version.Version, RevisionOf(version.VersionEtag));
        var reply = await group.ExecuteAsync(write, cancellationToken).ConfigureAwait(false);
        return reply == TableReply.Full
            ? throw new InvalidOperationException(
                $"The membership table is full: it has reached its limit of {TableMachine.Capacity} silos that are not "
                + "marked as dead.")
            : reply == TableReply.Done;
    }
}
