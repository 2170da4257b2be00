using System.CommandLine;
using Mosaik.Cli.Commands;
using Mosaik.Cli.DataDirectories;
using Mosaik.Cli.Watching;
using Mosaik.Hosting.Settings;
using Mosaik.Monitoring;
using Mosaik.Monitoring.Driver;
using Mosaik.Monitoring.Protocol.Presentation;
using Mosaik.Monitoring.Protocol.Watching;
using Mosaik.Primitives;

namespace Mosaik.Cli.Groups;

/// <summary><c>mosaik group status</c>: shows the write availability, voters and disk statistics of running groups.</summary>
internal static class StatusCommand
{
    private const string Unknown = "-";
    private const string AbsentRole = "absent"; // a voter that was not discovered

    private static readonly TimeSpan DefaultWait = TimeSpan.FromSeconds(5), PollInterval = TimeSpan.FromMilliseconds(200);

    private static readonly Argument<string?> Group = new("GROUP")
    {
        Description = $"{GroupCommands.GroupHelp} Default: all groups.",
        Arity = ArgumentArity.ZeroOrOne,
    };

    private static readonly Option<TimeSpan?> Wait = NodeOptions.CreateTimeoutOption(
        "--wait", "The longest time to wait for the nodes to answer. Default: 5s.");

    public static Command Create()
    {
        var command = new Command(
            "status",
            "Shows the leader, voters and disk usage of running groups. Exits with code 1 if a group "
            + "cannot accept writes.")
        {
            Group, NodeOptions.Network, Wait,
        };
        NodeOptions.AddTo(command, hasDataOption: false);
        command.SetAction(static (parseResult, cancellation) => CommandContext.RunAsync(
            parseResult, NodeSettings.CreateForObserver(parseResult) with { ShowsAddress = false, InterruptedBeforeText = "the members answered" },
            RunAsync, cancellation));
        return command;
    }

    private static async Task<int> RunAsync(CommandContext context, CancellationToken cancellation)
    {
        var filter = context.ParseResult.GetValue(Group) is { Length: > 0 } groupName ? groupName : null;
        var timeout = context.ParseResult.GetValue(Wait) ?? DefaultWait;
        await using var watcher = context.Network.Monitor.CreateWatcher(
            new WatchSettings { Interval = PollInterval, ProbesPeers = false, Names = filter is null ? [] : [filter] });
        var overview = await WatchOptions.WaitForOverviewAsync(context, watcher, timeout, cancellation);
        var groups = overview.Groups.Where(group => filter is null || MatchesFilter(group, filter)).ToList();
        if (groups.Count == 0)
        {
            throw new ToolException(filter is null
                ? "none of the discovered nodes is a member of a group"
                : $"none of the discovered nodes is a member of group '{filter}'; omit the name to list all groups");
        }

        // While status reports are still arriving, fail instead of wrongly showing that no member of a group sends reports.
        if (!overview.IsSettled && groups.Exists(static group => group.Members.All(static m => m.Status is null)))
            throw new ToolException("not all members have answered yet, so the state of their groups is unknown; allow more time with --wait");
        foreach (var group in groups)
        {
            var members = GetMembers(group);
            var lines = context.IsJsonOutput
                ? FormatJson(group, members, overview)
                : FormatText(group, members, overview, isFirst: group == groups[0]);
            foreach (var line in lines)
                await context.ParseResult.InvocationConfiguration.Output.WriteLineAsync(line, CancellationToken.None);
        }

        if (groups.Find(static group => FindWriteBlocker(group) is not null) is { } unavailableGroup)
            throw new ToolException($"group {unavailableGroup.Id:S} cannot accept writes: {FindWriteBlocker(unavailableGroup)}");
        return ExitCode.Success;
    }

    // Store is the id that is derived from a collection's name.
    private static bool MatchesFilter(GroupView group, string filter) =>
        GroupIdPrefix.Matches(group.Id, filter) || group.Name == filter || group.Type == filter || group.Store == StoreId.From(filter);

    /// <summary>Returns why a group cannot accept writes, or null if it can or no member has reported a commit index.</summary>
    private static string? FindWriteBlocker(GroupView group) =>
        group.MissingVotersText ?? (group is { Leader: null, CommitIndex: not null } ? "it has no leader" : null);

    /// <summary>Returns the discovered members, followed by the voters that were not discovered.</summary>
    private static List<Member> GetMembers(GroupView group) =>
    [
        .. group.Members.Select(static m => new Member(m.Node, m.Role, m.Status)),
        .. group.Voters.Except(group.Members.Select(static m => m.Node)).Select(static voter => new Member(voter, AbsentRole, Status: null)),
    ];

    private static IEnumerable<string> FormatJson(GroupView group, List<Member> members, NetworkOverview overview) => members.Select(m => JsonLine.Format(
        ("group", group.Id), ("name", OverviewJson.GetJsonValue(group, overview)), ("leader", group.Leader),
        ("unavailableReason", FindWriteBlocker(group)), ("node", m.Node), ("role", m.Role),
        ("voter", m.IsVoter), ("committed", m.Status?.Committed.Value), ("last", m.Status?.LogEnd.Value), ("diskBytes", m.Persistence?.Disk?.Bytes),
        ("flushes", m.Persistence?.Disk?.FlushCount), ("flushMs", m.MeanFlushTime?.TotalMilliseconds),
        ("label", group.Name), ("nodeLabel", overview.GetNodeName(m.Node))));

    private static IEnumerable<string> FormatText(GroupView group, List<Member> members, NetworkOverview overview, bool isFirst)
    {
        string[] columns = ["MEMBER", "ROLE", "VOTER", "COMMITTED", "LAST", "DISK", "FLUSHES", "FLUSH", "NAME"];
        var table = new TextTable([.. columns.Select(static column => (Title: column, Rank: 0))]); // rank 0: never hide the column
        foreach (var member in members)
        {
            var disk = member.Persistence?.Disk;
            table.Add(
                member.Node.ToString("S"), member.Role, member.IsVoter switch { true => "yes", false => "no", null => Unknown },
                member.Status?.Committed.ToString() ?? Unknown, member.Status?.LogEnd.ToString() ?? Unknown,
                disk is null ? Unknown : GroupCommands.FormatSize(disk.Bytes), disk?.FlushCount.ToString() ?? Unknown,
                member.MeanFlushTime is { } mean ? DurationText.Format(mean) : Unknown, overview.GetNodeName(member.Node));
        }

        var leaderText = group.Leader is { } leader ? $"is led by {leader:S}" : "has no member that sends status reports";
        var state = FindWriteBlocker(group) is { } blocker ? $"cannot accept writes: {blocker}" : leaderText;
        var label = group.Name == group.Type ? group.Type : $"{group.Name}: {group.Type}";
        var title = group.Type.Length == 0 ? $"group {group.Id:S} {state}" : $"group {group.Id:S} ({label}) {state}";
        string[] separator = isFirst ? [] : [""];
        return [.. separator, title, .. table.RenderLines(width: int.MaxValue, table.RowCount)];
    }

    private sealed record Member(PeerId Node, string Role, GroupFigures? Status)
    {
        public PersistenceStatus? Persistence => Status?.Persistence;

        public bool? IsVoter => Role == AbsentRole ? true : ReportsVoterRole;

        private bool? ReportsVoterRole => Status is null ? null : Status.Role == Mosaik.Groups.GroupRole.Voter;

        public TimeSpan? MeanFlushTime => Persistence?.Disk is { FlushCount: > 0 } disk ? disk.FlushTime / disk.FlushCount : null;
    }
}
