using Mosaik.Primitives;
using Mosaik.Tables.Protocol;

namespace Mosaik.Monitoring.Protocol.Watching;

/// <summary>The transactions per second that have changed a table or conflicted on it. A rate is null until it is known.</summary>
internal sealed record TableActivityView(double? WriteRate, double? ConflictRate, bool HasHotKey)
{
    /// <summary>Returns the active tables of a group by their ids. Every member applies all transactions, so one member's reports suffice.</summary>
    public static Dictionary<ulong, TableActivityView> Build(GroupId id, NodeSamples? samples)
    {
        return samples?.Newest is not { } newest ? [] : GetTables(newest).DistinctBy(static table => table.TableId).ToDictionary(
            static table => table.TableId,
            table => new TableActivityView(samples.GetRate(s => Find(s, table)?.Writes), samples.GetRate(s => Find(s, table)?.Conflicts), table.HasHotKey));

        TableCounters[] GetTables(StatusSample sample) => sample.Report.Details?.Tables.FirstOrDefault(group => group.Id == id).Tables ?? [];

        TableCounters? Find(StatusSample sample, TableCounters table) => Array.Find(GetTables(sample), other => other.TableId == table.TableId);
    }
}
