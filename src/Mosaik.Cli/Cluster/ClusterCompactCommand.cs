using System.CommandLine;
using Mosaik.Monitoring.Protocol.Operations;

namespace Mosaik.Cli.Cluster;

/// <summary><c>mosaik cluster compact</c>: has each member replace its log files with snapshots, so that removed data leaves the disks.</summary>
internal static class ClusterCompactCommand
{
    public static Command Create() => ClusterCommands.Create(
        "compact", "Replaces the log files of each member with snapshots, which erases removed values from the disks. Fails if a voter is missing.", RunAsync);

    private static async Task<int> RunAsync(ClusterSession session, CancellationToken cancellation)
    {
        var (context, parseResult) = (session.Context, session.Context.ParseResult);
        session.IncludesAllGroups = true;
        var groups = await session.QueryMembersAsync(parseResult.GetValue(ClusterCommands.Group), cancellation);
        groups.RemoveAll(static members => !members.Any(IsStored));
        if (groups.Count == 0)
            throw new ToolException("no running node stores such a group on its disk");
        List<string[]> rows = [];
        var isComplete = true;
        foreach (var members in groups)
        {
            // The snapshot of a member that has not applied the removal yet would keep the value.
            var commitIndex = members.Max(static member => member.CommitIndex);
            var obstacle = session.FindBlocker(members[0])
                ?? (members.Any(static member => member.DisconnectedVoters.Count > 0) ? "a voter is missing; start it, or wait until it is replaced"
                : !await session.WaitUntilAsync([members[0].Group], now => now.All(member => member.CommitIndex >= commitIndex), cancellation)
                    ? "a member has not caught up; try again"
                    : null);
            foreach (var member in members.Where(IsStored)) // one at a time, because a snapshot takes the member's CPU time
            {
                var isSaved = await ClusterCommands.TrySendRequestAsync(
                    context, member, () => obstacle is null ? session.Client.RepairAsync(member, source: member.Node, cancellation) : Task.FromResult<string?>(obstacle));
                rows.Add([member.DisplayName, session.GetNodeName(member.Node), isSaved ? "compacted" : "failed"]);
                isComplete &= isSaved;
            }
        }

        ClusterCommands.PrintTable(parseResult, ["group", "node", "result"], rows);
        return isComplete ? ExitCode.Success : throw new ToolException("not every member was compacted, so removed values may remain on its disk");
    }

    private static bool IsStored(MemberReport member) => member.HasFlag(MemberReportFlags.IsStored);
}
