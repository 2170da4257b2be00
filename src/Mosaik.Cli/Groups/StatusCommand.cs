using System.CommandLine;
using Mosaik.Cli.Commands;
using Mosaik.Cli.Folders;
using Mosaik.Cli.Watching;
using Mosaik.Hosting.Settings;
using Mosaik.Monitoring;
using Mosaik.Monitoring.Driver;
using Mosaik.Monitoring.Protocol.Showing;
using Mosaik.Monitoring.Protocol.Watching;
using Mosaik.Primitives;

namespace Mosaik.Cli.Groups;

/// <summary><c>mosaik group status</c>: shows the write availability, voters and disk statistics of running groups.</summary>
internal static class StatusCommand
{
    private const string Unknown = "-";

    private static readonly TimeSpan DefaultWait = TimeSpan.FromSeconds(5), Interval = TimeSpan.FromMilliseconds(200);

    private static readonly Argument<string?> Group = new("GROUP")
    {
        Description = $"{GroupCommands.GroupForms} Default: all groups.",
        Arity = ArgumentArity.ZeroOrOne,
    };

    private static readonly Option<TimeSpan?> Wait = NodeOptions.Timer(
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
        NodeOptions.AddTo(command, keepsData: false);
        command.SetAction(static (parsed, cancellation) => Node.RunAsync(
            parsed, NodeSettings.OfObserver(parsed) with { ShowsAddress = false, Goal = "the members answered" }, RunAsync, cancellation));
        return command;
    }

    private static async Task<int> RunAsync(Node node, CancellationToken cancellation)
    {
        var (word, wait) = (node.Parsed.GetValue(Group) is { Length: > 0 } given ? given : null, node.Parsed.GetValue(Wait) ?? DefaultWait);
        await using var watcher = node.Network.Monitor.Watch(new WatchSettings { Interval = Interval, Probes = false, Names = word is null ? [] : [word] });
        var picture = await WatchOptions.SettleAsync(node, watcher, wait, cancellation);
        var groups = picture.Groups.Where(group => word is null || GroupWord.Begins(group.Id, word) || group.Name == word || group.Type == word
            || group.Store == StoreId.From(word)).ToList();
        if (groups.Count == 0)
        {
            throw new ToolException(word is null
                ? "none of the discovered nodes is a member of a group"
                : $"none of the discovered nodes is a member of group '{word}'; omit the name to list all groups");
        }

        // Members whose reports are still in flight must not be mistaken for members that send none.
        if (!picture.IsSettled && groups.Exists(static group => group.Members.All(static m => m.Figures is null)))
            throw new ToolException("not all members have answered yet, so the state of their groups is unknown; allow more time with --wait");
        foreach (var group in groups)
        {
            var members = MembersOf(group);
            foreach (var line in node.Json ? JsonOf(group, members, picture) : TextOf(group, members, picture, isFirst: group == groups[0]))
                await node.Parsed.InvocationConfiguration.Output.WriteLineAsync(line);
        }

        return groups.Find(static group => ObstacleOf(group) is not null) is { } stuck
            ? throw new ToolException($"group {stuck.Id:S} cannot accept writes: {ObstacleOf(stuck)}")
            : ExitCode.Success;
    }

    /// <summary>Returns why a group cannot accept writes, or null if it can or its state is unknown.</summary>
    private static string? ObstacleOf(GroupView group) =>
        group.MissingVoters ?? (group is { Leader: null, Committed: not null } ? "it has no leader" : null);

    /// <summary>Returns the discovered members, followed by the absent voters.</summary>
    private static List<Member> MembersOf(GroupView group) =>
    [
        .. group.Members.Select(static m => new Member(m.Node, m.Role, m.Figures)),
        .. group.Voters.Except(group.Members.Select(static m => m.Node)).Select(static voter => new Member(voter, "absent", null)),
    ];

    private static IEnumerable<string> JsonOf(GroupView group, List<Member> members, Picture picture) => members.Select(m => JsonLine.Of(
        ("group", group.Id), ("name", PictureJson.NameOf(group, picture)), ("leader", group.Leader), ("cannotWrite", ObstacleOf(group)), ("node", m.Node), ("role", m.Role),
        ("voter", m.IsVoter), ("committed", m.Figures?.Committed.Value), ("last", m.Figures?.LogEnd.Value), ("diskBytes", m.Keeping?.Disk?.Bytes),
        ("flushes", m.Keeping?.Disk?.Flushes), ("flushMs", m.MeanFlush?.TotalMilliseconds),
        ("label", group.Name), ("nodeLabel", picture.NameOf(m.Node))));

    private static IEnumerable<string> TextOf(GroupView group, List<Member> members, Picture picture, bool isFirst)
    {
        var table = new TextTable(("MEMBER", 0), ("ROLE", 0), ("VOTER", 0), ("COMMITTED", 0), ("LAST", 0), ("DISK", 0), ("FLUSHES", 0), ("FLUSH", 0), ("NAME", 0));
        foreach (var member in members)
        {
            var disk = member.Keeping?.Disk;
            table.Add(
                member.Node.ToString("S"), member.Role, member.IsVoter switch { true => "yes", false => "no", null => Unknown },
                member.Figures?.Committed.ToString() ?? Unknown, member.Figures?.LogEnd.ToString() ?? Unknown,
                disk is null ? Unknown : GroupCommands.SizeOf(disk.Bytes), disk?.Flushes.ToString() ?? Unknown,
                member.MeanFlush is { } mean ? DurationText.Of(mean) : Unknown, picture.NameOf(member.Node));
        }

        var state = ObstacleOf(group) is { } obstacle ? $"cannot accept writes: {obstacle}"
            : group.Leader is { } leader ? $"is led by {leader:S}"
            : "has no member that sends status reports";
        var title = $"group {group.Id:S} {(group.Type.Length == 0 ? "" : group.Name == group.Type ? $"({group.Type}) " : $"({group.Name}: {group.Type}) ")}{state}";
        return [.. isFirst ? (string[])[] : [""], title, .. table.Lines(int.MaxValue, table.Count)];
    }

    private sealed record Member(PeerId Node, string Role, GroupFigures? Figures)
    {
        public KeepingFigures? Keeping => Figures?.Keeping;

        public bool? IsVoter => Role == "absent" ? true : Figures is null ? null : Figures.Role == Mosaik.Groups.GroupRole.Voter;

        public TimeSpan? MeanFlush => Keeping?.Disk is { Flushes: > 0 } disk ? disk.FlushTime / disk.Flushes : null;
    }
}
