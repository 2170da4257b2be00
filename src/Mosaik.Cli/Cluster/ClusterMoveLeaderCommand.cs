using System.CommandLine;
using Mosaik.Monitoring.Protocol.Operations;
using Mosaik.Primitives;

namespace Mosaik.Cli.Cluster;

/// <summary><c>mosaik cluster move-leader</c>: asks the leaders of running groups to transfer leadership, one group at a time.</summary>
internal static class ClusterMoveLeaderCommand
{
    private static readonly Option<string?> To = new("--to")
    {
        Description = "The voter that takes over: its name, or at least the first 6 digits of its id. Default: any other voter.",
    };

    private static readonly Option<string?> From = new("--from")
    {
        Description = "Moves only the groups that this node leads: its name, or at least the first 6 digits of its id. Default: any node.",
    };

    public static Command Create()
    {
        var command = ClusterCommands.Create("move-leader", "Transfers the leadership of one group, or of all groups, to another voter.", RunAsync);
        command.Add(To);
        command.Add(From);
        return command;
    }

    private static async Task<int> RunAsync(ClusterSession session, CancellationToken cancellation)
    {
        var parseResult = session.Context.ParseResult;
        var groups = await session.QueryMembersAsync(parseResult.GetValue(ClusterCommands.Group), cancellation);
        if (groups.Count == 0)
            throw new ToolException("no running node has a group with the safety mode Majority or Strict");
        var (source, successor) = (FindNode(session, From), FindNode(session, To));
        if (source is not null && source == successor)
            throw new UsageException("--from and --to must name different nodes");
        var hasFailed = false;
        Dictionary<GroupId, PeerId> formerLeaders = [];
        foreach (var members in groups)
        {
            var leader = FindLeader(members);
            if (leader is not null && (leader.Node == successor || (source is not null && leader.Node != source)))
                continue;
            if (await ClusterCommands.TrySendRequestAsync(session.Context, members[0], () => MoveAsync(leader)) && leader is not null)
                formerLeaders.Add(leader.Group, leader.Node);
            else
                hasFailed = true;
        }

        var hasArrived = await session.WaitUntilAsync([.. formerLeaders.Keys], HasMoved, cancellation);
        List<string[]> rows =
        [
            .. from members in await session.QueryMembersAsync(parseResult.GetValue(ClusterCommands.Group), cancellation)
               let leader = FindLeader(members)
               select (string[])
               [
                   members[0].DisplayName, leader is null ? "-" : session.GetNodeName(leader.Node),
                   formerLeaders.TryGetValue(members[0].Group, out var formerLeader) ? session.GetNodeName(formerLeader) : "-",
               ],
        ];
        ClusterCommands.PrintTable(parseResult, ["group", "leader", "previous"], rows);
        return hasFailed || !hasArrived ? throw new ToolException("not every leader has moved") : ExitCode.Success;

        bool HasMoved(MemberReport[] members) =>
            FindLeader(members) is { } leader && (successor is null ? leader.Node != formerLeaders[leader.Group] : leader.Node == successor);

        async Task<string?> MoveAsync(MemberReport? leader) =>
            leader is null ? "no leader has answered" : await session.Client.MoveLeaderAsync(leader, successor, cancellation);
    }

    // A deposed leader may not have noticed yet, so the most recent log decides.
    private static MemberReport? FindLeader(MemberReport[] members) =>
        members.Where(static member => member.HasFlag(MemberReportFlags.IsLeader)).MaxBy(static member => member.LastLogPosition);

    private static PeerId? FindNode(ClusterSession session, Option<string?> option)
    {
        if (session.Context.ParseResult.GetValue(option) is not { } name)
            return null;
        return Array.FindAll(session.RunningNodes, node => session.MatchesNameOrId(node, name)) is [var match]
            ? match
            : throw new ToolException($"{option.Name} must name exactly one of the nodes {ClusterVerifyCommand.FormatNames(session, session.RunningNodes)}");
    }
}
