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
    public static async Task<bool> TryRunAsync(CommandContext context, DataType kind, string name, TimeSpan timeout, CancellationToken cancellation)
    {
        var parseResult = context.ParseResult;
        var nodeName = parseResult.GetValue(From);
        await using var session = new ClusterSession(context, timeout, CollectionCommands.GetSecret(parseResult), groupKey: null);
        var path = await session.FindTableAsync(name, cancellation);
        var members = (await session.QueryMembersAsync(path?.Database ?? name, cancellation)).SelectMany(static group => group)
            .Where(member => path is null || member.HasFlag(MemberReportFlags.IsDatabase))
            .Where(member => nodeName is null || session.MatchesNameOrId(member.Node, nodeName)).ToList();
        if (nodeName is null && members.Exists(static member => member.HasFlag(MemberReportFlags.HasLeader)))
            return false;

        // Choose the most complete copy. Commit indexes are comparable only within one group and one history (the Raft log since a
        // bootstrap, restore or recovery).
        var membersWithData = MemberReport.GetMembersWithData(members);
        if (membersWithData.MaxBy(static member => member.CommitIndex) is not { } source)
            throw new ToolException($"no running node{(nodeName is null ? "" : $" named '{nodeName}'")} has a copy of '{name}'");
        if (membersWithData.Exists(member => member.Group != source.Group))
            throw new ToolException($"several collections are named '{name}'; pass --from, and the id from 'mosaik group status' instead of the name");
        if (nodeName is null && membersWithData.Exists(member => member.HistoryId != source.HistoryId || member.ConflictingHistoryId is not null))
            throw new ToolException($"'{name}' has conflicting histories; list them with 'mosaik cluster resolve', and choose a node with --from");

        await SharedMemoryLimit.CheckAsync(context, source.Group, cancellation);
        var (content, items, rejectionReason) = await session.Client.ExportAsync(source, cancellation, path?.Table ?? "");
        if (content is null)
            throw new ToolException($"{session.GetNodeName(source.Node)} has refused the export: {rejectionReason}");

        // The shape is the collection's kind and type arguments. Each item needs one encoded part per type, such as a key and a value.
        var shape = CollectionShape.Parse(content.Description, static type => new RawType(type));
        if (shape is null || shape.Kind != kind || items.Exists(item => item.Parts.Length < shape.Types.Length))
            throw new ToolException($"'{name}' is a {content.Description}, which this command cannot export");
        var layout = LayoutRecord.Parse(content.Layout); // the serialization schema of those types
        shape.ApplyLayout(layout);
        await parseResult.InvocationConfiguration.Error.WriteLineAsync(
            $"warning: the data may be stale. It is the copy on {session.GetNodeName(source.Node)}, "
            + $"which has applied {source.CommitIndex} of its {source.LastLogPosition.Index} log entries, and no leader has confirmed it", CancellationToken.None);
        ItemExport.Write(parseResult, shape, layout, items.Select(shape.ToRow), items.Count, cancellation);
        return true;
    }
}
