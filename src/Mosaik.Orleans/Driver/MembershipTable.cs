using System.Globalization;
using Mosaik.Groups;
using Mosaik.Orleans.Protocol;
using Orleans;
using Orleans.Runtime;

namespace Mosaik.Orleans.Driver;

/// <summary>The Orleans membership table of a silo. Reads are linearizable.</summary>
/// <remarks>Each row also records its owner, the Mosaik node that ran the silo, so that a restarted node can find its old silos.</remarks>
internal sealed class MembershipTable(MembershipGroup group) : IMembershipTable
{
    private volatile bool _hasInsertedOwnRow;

    /// <summary>Waits until enough silos have started for the group to come online.</summary>
    public async Task InitializeMembershipTableAsync(bool tryInitTableVersion, CancellationToken cancellationToken = default)
    {
        await group.When.Online().WaitAsync(cancellationToken).ConfigureAwait(false);
        if (!_hasInsertedOwnRow) // afterwards, the running silo would be mistaken for a predecessor
            await DeclarePredecessorsDeadAsync(cancellationToken).ConfigureAwait(false);
    }

    public Task DeleteMembershipTableEntriesAsync(string clusterId, CancellationToken cancellationToken = default) => clusterId == group.ClusterId
        ? group.ExecuteAsync(new MembershipCommand.Clear(), cancellationToken)
        : Task.CompletedTask; // this table has no rows of other clusters

    public Task CleanupDefunctSiloEntriesAsync(DateTimeOffset beforeDate, CancellationToken cancellationToken = default) =>
        group.ExecuteAsync(new MembershipCommand.Sweep(beforeDate.UtcTicks), cancellationToken);

    public Task<MembershipTableData> ReadRowAsync(SiloAddress key, CancellationToken cancellationToken = default) =>
        ReadAsync(key.ToParsableString(), cancellationToken);

    public Task<MembershipTableData> ReadAllAsync(CancellationToken cancellationToken = default) => ReadAsync(silo: null, cancellationToken);

    /// <summary>Inserts a row and records this node as the row's owner, because a silo only ever inserts its own row.</summary>
    public Task<bool> InsertRowAsync(MembershipEntry entry, TableVersion tableVersion, CancellationToken cancellationToken = default)
    {
        _hasInsertedOwnRow = true;
        return WriteAsync(RowOwner.WithNodeId(ToRow(entry), group.NodeId), revision: null, tableVersion, cancellationToken);
    }

    public async Task<bool> UpdateRowAsync(MembershipEntry entry, string etag, TableVersion tableVersion, CancellationToken cancellationToken = default)
    {
        // Orleans's entry has no owner, so read the stored row to preserve it.
        var row = ToRow(entry);
        var table = await group.ReadAsync(row.Silo, Consistency.Strong, cancellationToken).ConfigureAwait(false);
        var owner = table.Rows is [var existingRow] ? RowOwner.GetNodeId(existingRow) : null;
        return await WriteAsync(RowOwner.WithNodeId(row, owner), ParseETag(etag), tableVersion, cancellationToken).ConfigureAwait(false);
    }

    public Task UpdateIAmAliveAsync(MembershipEntry entry, CancellationToken cancellationToken = default) =>
        group.ExecuteAsync(new MembershipCommand.Alive(entry.SiloAddress.ToParsableString(), entry.IAmAliveTime.Ticks), cancellationToken);

    Task IMembershipTable.InitializeMembershipTable(bool tryInitTableVersion) => InitializeMembershipTableAsync(tryInitTableVersion);

    Task IMembershipTable.DeleteMembershipTableEntries(string clusterId) => DeleteMembershipTableEntriesAsync(clusterId);

    Task IMembershipTable.CleanupDefunctSiloEntries(DateTimeOffset beforeDate) => CleanupDefunctSiloEntriesAsync(beforeDate);

    Task<MembershipTableData> IMembershipTable.ReadRow(SiloAddress key) => ReadRowAsync(key);

    Task<MembershipTableData> IMembershipTable.ReadAll() => ReadAllAsync();

    Task<bool> IMembershipTable.InsertRow(MembershipEntry entry, TableVersion tableVersion) => InsertRowAsync(entry, tableVersion);

    Task<bool> IMembershipTable.UpdateRow(MembershipEntry entry, string etag, TableVersion tableVersion) => UpdateRowAsync(entry, etag, tableVersion);

    Task IMembershipTable.UpdateIAmAlive(MembershipEntry entry) => UpdateIAmAliveAsync(entry);

    private static string FormatETag(long revision) => revision.ToString(CultureInfo.InvariantCulture);

    /// <summary>Parses an ETag. Returns -1, which matches no revision, if the ETag is not in this table's format.</summary>
    private static long ParseETag(string? eTag) => long.TryParse(eTag, NumberStyles.None, CultureInfo.InvariantCulture, out var revision) ? revision : -1;

    private static DateTime ToUtcDateTime(long ticks) => new(ticks, DateTimeKind.Utc);

    private static Row ToRow(MembershipEntry entry) => new(
        entry.SiloAddress.ToParsableString(), (int)entry.Status, entry.ProxyPort, entry.HostName, entry.SiloName, entry.RoleName, entry.UpdateZone,
        entry.FaultZone, entry.StartTime.Ticks, entry.IAmAliveTime.Ticks,
        [.. entry.SuspectTimes?.Select(static vote => new Suspicion(vote.Item1.ToParsableString(), vote.Item2.Ticks)) ?? []]);

    private static MembershipEntry ToEntry(Row row) => new()
    {
        SiloAddress = SiloAddress.FromParsableString(row.Silo),
        Status = (SiloStatus)row.Status,
        ProxyPort = row.ProxyPort,
        HostName = row.HostName!, // null only if Orleans wrote null
        SiloName = row.SiloName!, // null only if Orleans wrote null
        RoleName = RowOwner.GetRoleName(row),
        UpdateZone = row.UpdateZone,
        FaultZone = row.FaultZone,
        StartTime = ToUtcDateTime(row.StartedAt),
        IAmAliveTime = ToUtcDateTime(row.AliveAt),
        SuspectTimes = row.Suspicions is []
            ? null // the default of a new MembershipEntry
            : [.. row.Suspicions.Select(static vote => Tuple.Create(SiloAddress.FromParsableString(vote.Silo), ToUtcDateTime(vote.At)))],
    };

    /// <summary>
    /// Marks the silos that previously ran on this node as dead. This is safe because only one process at a time can have a node's
    /// identity. Orleans detects a restart by itself only if the silo address is unchanged. Otherwise the new silo cannot join until the
    /// old rows become stale, which takes minutes if no other silo is running to probe the old silos.
    /// </summary>
    private async Task DeclarePredecessorsDeadAsync(CancellationToken cancellationToken)
    {
        while (true)
        {
            var table = await group.ReadAsync(silo: null, Consistency.Strong, cancellationToken).ConfigureAwait(false);
            if (Array.Find(table.Rows, row => row.Status != Row.DeadStatus && RowOwner.GetNodeId(row) == group.NodeId) is not { } existingRow)
                return;
            var deathVote = new Suspicion(existingRow.Silo, group.Now.UtcTicks);
            var deadRow = existingRow with { Status = Row.DeadStatus, Suspicions = [.. existingRow.Suspicions, deathVote] };
            var write = new MembershipCommand.Write(deadRow, existingRow.Revision, table.Version + 1, table.Revision);
            await group.ExecuteAsync(write, cancellationToken).ConfigureAwait(false); // after a conflict, the next iteration retries
        }
    }

    private async Task<MembershipTableData> ReadAsync(string? silo, CancellationToken cancellationToken)
    {
        var table = await group.ReadAsync(silo, Consistency.Strong, cancellationToken).ConfigureAwait(false);
        return new MembershipTableData(
            [.. table.Rows.Select(static row => Tuple.Create(ToEntry(row), FormatETag(row.Revision)))],
            new TableVersion(table.Version, FormatETag(table.Revision)));
    }

    /// <summary>Writes a row if its revision (ETag) and the table's revision are unchanged. A null revision requires a new row.</summary>
    private async Task<bool> WriteAsync(Row row, long? revision, TableVersion version, CancellationToken cancellationToken)
    {
        var write = new MembershipCommand.Write(row, revision, version.Version, ParseETag(version.VersionEtag));
        var reply = await group.ExecuteAsync(write, cancellationToken).ConfigureAwait(false);
        return reply == MembershipReply.Full
            ? throw new InvalidOperationException(
                $"The membership table is full: it has reached its limit of {MembershipMachine.Capacity} silos that are not "
                + "marked as dead.")
            : reply == MembershipReply.Done;
    }
}
