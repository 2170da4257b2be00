using System.CommandLine;
using Mosaik.Cli.Collections;
using Mosaik.Groups.Protocol.Layouts;
using Mosaik.Monitoring.Protocol.Operations;
using Mosaik.Services.Protocol;

namespace Mosaik.Cli.Cluster;

/// <summary>Exports a running member's possibly stale copy of a collection or work queue. Needs no leader or data directory.</summary>
internal static class StaleExport
{
    public static Option<string> From { get; } = new("--from")
    {
        HelpName = "NODE",
        Description = "Exports the copy on the node with this name or id, even if it has no leader or is fenced. The data may be stale. "
            + "Default: the leader's data, or after --wait without a leader, the most complete copy.",
    };

    /// <summary>Returns false without exporting if <c>--from</c> is absent and the collection has a leader.</summary>
    public static async Task<bool> TryRunAsync(Node node, DataType kind, string name, TimeSpan wait, CancellationToken cancellation)
    {
        var (parsed, from) = (node.Parsed, node.Parsed.GetValue(From));
        await using var session = new ClusterSession(node, wait, CollectionCommands.SecretOf(parsed), groupKey: null);
        var members = (await session.QueryMembersAsync(name, cancellation)).SelectMany(static group => group)
            .Where(member => from is null || session.MatchesNameOrId(member.Node, from)).ToList();
        if (from is null && members.Exists(static member => member.Has(MemberReportFlags.HasLeader)))
            return false;
        var holders = MemberReport.WithData(members);
        if (holders.MaxBy(static member => member.Committed) is not { } source)
            throw new ToolException($"no running node{(from is null ? "" : $" named '{from}'")} has a copy of '{name}'");
        if (holders.Exists(member => member.Group != source.Group))
            throw new ToolException($"several collections are named '{name}'; pass --from, and the id from 'mosaik group status' instead of the name");
        if (from is null && holders.Exists(member => member.HistoryId != source.HistoryId || member.ConflictingHistory is not null))
            throw new ToolException($"'{name}' has conflicting histories; list them with 'mosaik cluster resolve', and choose a node with --from");

        var (content, items, refusal) = await session.Client.ExportAsync(source, cancellation);
        if (content is null)
            throw new ToolException($"{session.NameOf(source.Node)} has refused the export: {refusal}");
        if (CollectionShape.Parse(content.Description, static type => new RawType(type)) is not { } shape || shape.Kind != kind
            || items.Exists(item => item.Parts.Length < shape.Types.Length))
            throw new ToolException($"'{name}' is a {content.Description}, which this command cannot export");
        shape.ApplyLayout(LayoutRecord.Parse(content.Layout));
        await parsed.InvocationConfiguration.Error.WriteLineAsync(
            $"warning: the data may be stale. It is the copy on {session.NameOf(source.Node)}, which has applied {source.Committed} of its {source.Log.Index} log entries, "
            + "and no leader has confirmed it");
        ItemExport.Write(parsed, items.Select(shape.RowOf), items.Count, cancellation);
        return true;
    }
}
