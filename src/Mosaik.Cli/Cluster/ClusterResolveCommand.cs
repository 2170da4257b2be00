using System.CommandLine;
using System.Globalization;
using Mosaik.Monitoring.Protocol.Analysis;
using Mosaik.Monitoring.Protocol.Operations;
using Mosaik.Primitives;

namespace Mosaik.Cli.Cluster;

/// <summary>
/// <c>mosaik cluster resolve</c>: lists the groups whose members have separate Raft logs, called histories (split brain). A side is one history
/// with its members; sides are ordered oldest first. With <c>--keep</c>, keeps the selected history and discards the others.
/// </summary>
internal static class ClusterResolveCommand
{
    private const string Older = "older", Younger = "younger";

    private static readonly Option<string> Keep = new("--keep")
    {
        HelpName = "older|younger|NODE",
        Description = "The history to keep: the oldest, the youngest, or the one on the node with this name or id. Default: the conflicts are only listed.",
    };

    public static Command Create()
    {
        var command = ClusterCommands.Create(
            "resolve",
            "Lists the groups that have conflicting histories (split brain), and exits with code 4 if there are any. "
            + "With --keep, discards all histories but one.",
            RunAsync);
        command.Options.Add(Keep);
        return command;
    }

    private static async Task<int> RunAsync(ClusterSession session, CancellationToken cancellation)
    {
        var context = session.Context;
        var stderr = context.ParseResult.InvocationConfiguration.Error;
        var choice = context.ParseResult.GetValue(Keep);
        var conflicts = await FindConflictsAsync(session, cancellation);
        if (conflicts.Count == 0)
        {
            await stderr.WriteLineAsync("no node reports conflicting histories", CancellationToken.None);
            return ExitCode.Success;
        }

        ClusterCommands.PrintTable(
            context.ParseResult, ["group", "id", "side", "history", "created", "last", "state", "nodes", "action"],
            [.. conflicts.SelectMany(conflict => conflict.Plan.Sides.Select(side => FormatRow(session, conflict, side)))]);
        if (choice is null)
        {
            await stderr.WriteLineAsync(
                "Save the collections, tables and work queues that you need with 'export --from NODE'. Then run this command with --keep older or --keep younger.",
                CancellationToken.None);
            return ExitCode.Unhealthy;
        }

        // Groups often depend on each other, so change nothing unless every conflict can be resolved. The operator can still resolve a
        // single group by naming it.
        foreach (var conflict in conflicts)
        {
            var hasRunningMember = conflict.SideToKeep is { Members.Count: > 0 };
            var blocker = hasRunningMember ? session.FindBlocker(conflict.AnyMember) : $"no running member matches --keep {choice}";
            if (blocker is not null)
                throw new ToolException(
                    $"nothing was changed, because {conflict.AnyMember.DisplayName} cannot be resolved: {blocker}. Name a group to resolve only that one");
        }

        await ClusterCommands.ConfirmAsync(
            context.ParseResult,
            [
                "The writes of a discarded history are not merged. A node with a disk sets its files aside, and a node without one loses them.",
                "The waiting jobs of a discarded work queue will not run. Save them first with 'mosaik jobs export --from NODE'.",
            ],
            cancellation);
        var currentConflicts = await FindConflictsAsync(session, cancellation);
        var resolvedGroups = new List<GroupId>();
        foreach (var (anyMember, plan, sideToKeep) in conflicts)
        {
            // Another operator may have resolved the conflict differently while the confirmation prompt was open.
            var isUnchanged = currentConflicts.Exists(
                latest => latest.AnyMember.Group == anyMember.Group && latest.SideToKeep?.Id == sideToKeep?.Id);
            var isResolved = await ClusterCommands.TrySendRequestAsync(context, anyMember, async () => isUnchanged && sideToKeep is not null
                ? await session.Client.KeepHistoryAsync(plan, sideToKeep, cancellation)
                : "its histories have changed in the meantime"); // the callback returns the reason for a failure
            if (isResolved)
                resolvedGroups.Add(anyMember.Group);
        }

        var hasReachedAllMembers = await session.WaitUntilAsync(
            resolvedGroups, static members => members.All(static member => member.ConflictingHistoryId is null), cancellation);
        if (!hasReachedAllMembers)
            throw new ToolException("the decision has been made, but has not reached all members yet; run 'mosaik status'");
        if (resolvedGroups.Count < conflicts.Count)
            throw new ToolException($"{resolvedGroups.Count} of {conflicts.Count} conflicts were resolved");
        await stderr.WriteLineAsync($"resolved {Phrases.FormatCount(resolvedGroups.Count, "conflict")}", CancellationToken.None);
        return ExitCode.Success;
    }

    private static async Task<List<Conflict>> FindConflictsAsync(ClusterSession session, CancellationToken cancellation) =>
    [
        .. from members in await session.QueryMembersAsync(session.Context.ParseResult.GetValue(ClusterCommands.Group), cancellation)
           let plan = ConflictPlan.FromReports(members)
           where plan is not null
           select new Conflict(members[0], plan, session.Context.ParseResult.GetValue(Keep) switch
           {
               null => null,
               Older => plan.Sides[0],
               Younger => plan.Sides[^1],
               var name => plan.Sides.FirstOrDefault(side => side.Members.Any(member => session.MatchesNameOrId(member.Node, name))),
           }),
    ];

    private static string[] FormatRow(ClusterSession session, Conflict conflict, ConflictSide side)
    {
        var representative = side.Members is [var first, ..] ? first : null;
        var age = side == conflict.Plan.Sides[^1] ? Younger : "between";
        if (side == conflict.Plan.Sides[0])
            age = Older;
        var createdAt = representative?.History is { CreatedAt: > 0 } history
            ? DateTimeOffset.FromUnixTimeMilliseconds(history.CreatedAt).ToString("u", CultureInfo.InvariantCulture)
            : "-";
        var lastIndex = representative is null ? "-" : $"{representative.LastLogPosition.Index}";
        var state = representative switch
        {
            null => "unreachable",
            _ when representative.HasFlag(MemberReportFlags.IsFenced) => "fenced", // stopped serving because an older history exists
            _ => representative.HasFlag(MemberReportFlags.HasLeader) ? "serving" : "no leader",
        };
        var nodes = string.Join(',', side.Members.Select(member => session.GetNodeName(member.Node)).Order(Phrases.NaturalOrder).DefaultIfEmpty("-"));
        var action = side == conflict.SideToKeep ? "keep" : "discard";
        if (conflict.SideToKeep is null)
            action = "-";
        return [conflict.AnyMember.DisplayName, $"{conflict.AnyMember.Group:S}", age, $"{side.Id:S}", createdAt, lastIndex, state, nodes, action];
    }

    private sealed record Conflict(MemberReport AnyMember, ConflictPlan Plan, ConflictSide? SideToKeep);
}
