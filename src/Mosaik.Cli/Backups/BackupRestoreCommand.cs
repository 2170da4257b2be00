using System.CommandLine;
using Mosaik.Backups.Protocol;
using Mosaik.Cli.Cluster;
using Mosaik.Cli.Commands;
using Mosaik.Monitoring.Driver.Operations;
using Mosaik.Monitoring.Protocol.Analysis;
using Mosaik.Monitoring.Protocol.Operations;
using Mosaik.Networking;

namespace Mosaik.Cli.Backups;

/// <summary>
/// <c>mosaik backup restore</c>: returns running Raft groups to a point in time. The command asks each leader for a plan, has the operator
/// confirm the plans, tells the leaders to load their backups, and waits until all members have copied the restored data.
/// </summary>
internal static class BackupRestoreCommand
{
    // Groups are restored concurrently, so that the application sees a mix of old and restored groups only briefly.
    private const int MaxConcurrentRestores = 8;

    private static readonly TimeSpan DefaultCopyTimeout = TimeSpan.FromHours(1);

    private static readonly Argument<string?> GroupArgument = new("GROUP")
    {
        Description = "The name of a group or collection, or at least the first 6 digits of its id.",
        Arity = ArgumentArity.ZeroOrOne,
    };

    private static readonly Option<bool> AllOption = new("--all") { Description = "Restores all groups of the network instead of one group." };

    private static readonly Option<string> TargetTimeOption = new("--to")
    {
        Description = "The time to return to, with its time zone, such as 2026-12-27T10:00Z.",
        HelpName = "TIME",
        Required = true,
        CustomParser = static result => NodeOptions.ParseValue(result, result.Tokens[0].Value, static text => BackupCommands.FormatTime(BackupLocation.ParseTime(text))),
    };

    public static Command Create()
    {
        var command = ClusterCommands.Create(
            "restore", "Returns one group of a running cluster, or all groups, to a point in time. Later writes are discarded.", RunAsync, GroupArgument);
        command.Options.Add(TargetTimeOption);
        command.Options.Add(AllOption);
        command.Validators.Add(static result =>
        {
            if (result.GetValue(AllOption) == (result.GetValue(GroupArgument) is not null))
                result.AddError("pass either the name of a group or --all");
        });
        return command;
    }

    private static async Task<int> RunAsync(ClusterSession session, CancellationToken cancellation)
    {
        var parseResult = session.Context.ParseResult;
        var time = BackupLocation.ParseTime(parseResult.GetRequiredValue(TargetTimeOption));
        List<RestoreStep> steps = [];
        foreach (var members in await session.QueryMembersAsync(parseResult.GetValue(GroupArgument), cancellation))
            steps.Add(await PlanAsync(session, members, time, cancellation));
        var rows = steps.ConvertAll(static step => (string[])[step.Member.DisplayName, $"{step.Member.Group:S}", step.ActionText]);
        ClusterCommands.PrintTable(parseResult, ["group", "id", "action"], rows);

        // A group whose plan has an exclusion reason is skipped. A group without a plan fails the whole command.
        var leaders = steps.Where(static step => step.Plan is { ExclusionReason: null }).Select(static step => step.Member).ToList();
        if (leaders.Count == 0 || steps.Exists(static step => step.Plan is null))
            throw new ToolException($"{(leaders.Count == 0 ? "no" : "not every")} group can be restored, so nothing was changed");
        await ClusterCommands.ConfirmAsync(parseResult, ListRisks(time, leaders.Count), cancellation);

        var stderr = parseResult.InvocationConfiguration.Error;
        var restoredCount = 0;
        foreach (var batch in leaders.Chunk(MaxConcurrentRestores))
        {
            var results = await Task.WhenAll(batch.Select(leader =>
                ClusterCommands.TrySendRequestAsync(session.Context, leader, () => session.Client.RestoreAsync(leader, time, cancellation))));
            restoredCount += results.Count(static hasSucceeded => hasSucceeded);
        }

        if (restoredCount < leaders.Count)
            throw new ToolException($"{restoredCount} of {Phrases.FormatCount(leaders.Count, "group")} restored; correct the cause, and run the command again");
        await stderr.WriteLineAsync("the backup is loaded; waiting until all members have copied the data");
        var timeout = parseResult.GetValue(ClusterCommands.Wait) ?? DefaultCopyTimeout;
        if (!await session.WaitUntilAsync(leaders.ConvertAll(static leader => leader.Group), members => members.All(HasRestoredData), timeout, cancellation))
            throw new ToolException("the backup was loaded, but not every member has copied the data yet; run 'mosaik status'");
        await stderr.WriteLineAsync($"restored {Phrases.FormatCount(restoredCount, "group")} to {BackupCommands.FormatTime(time)}");
        foreach (var leader in leaders)
            await stderr.WriteLineAsync($"to undo the restore of {leader.DisplayName}, restore that group to {await DescribeUndoTimeAsync(session.Client, leader, cancellation)}");
        return ExitCode.Success;

        // A restore gives the group's log a new identity (history id), so a member has the data once its id supersedes the leader's old id.
        bool HasRestoredData(MemberReport member) => member.HasFlag(MemberReportFlags.HasLeader) && !member.HasFlag(MemberReportFlags.IsSuspended)
            && leaders.Exists(leaderBeforeRestore => leaderBeforeRestore.Group == member.Group && member.Supersedes(leaderBeforeRestore.HistoryId));
    }

    private static async Task<RestoreStep> PlanAsync(ClusterSession session, MemberReport[] members, DateTimeOffset time, CancellationToken cancellation)
    {
        // A deposed leader may still claim to lead, so choose the leader with the newest log.
        if (members.Where(static member => member.HasFlag(MemberReportFlags.IsLeader)).MaxBy(static member => member.LastLogPosition) is not { } leader)
            return new RestoreStep(members[0], Plan: null, "it has no leader, or its leader runs a version without continuous backup");
        if (leader.HasFlag(MemberReportFlags.NeedsTicket))
            return new RestoreStep(leader, Plan: null, "it admits only nodes with a ticket, so use Mosaik:RestoreFrom");
        if (leader.DisconnectedVoters is [var missingVoter, ..])
            return new RestoreStep(leader, Plan: null, $"its voter {session.GetNodeName(missingVoter.PeerId)} is not connected");
        if (session.FindBlocker(leader) is { } blockingReason)
            return new RestoreStep(leader, Plan: null, blockingReason);
        var (plan, rejectionReason) = await session.Client.PlanRestoreAsync(leader, time, cancellation);

        // Time 0 means that the group's first backup is later than the target. With --all, such a group must become empty. For a named
        // group, such a time is almost always a mistake.
        return plan is { Time: 0, ExclusionReason: null } && !session.Context.ParseResult.GetValue(AllOption)
            ? new RestoreStep(leader, Plan: null, "the time precedes its first backup; check the time zone, and see 'mosaik backup list'")
            : new RestoreStep(leader, plan, rejectionReason);
    }

    private static async Task<string> DescribeUndoTimeAsync(ClusterClient client, MemberReport leader, CancellationToken cancellation)
    {
        const string FallbackDescription = "the end of the replaced period in 'mosaik backup list'";
        try
        {
            var currentReport = (await client.ListGroupsAsync(leader.Node, cancellation)).Find(member => member.Group == leader.Group);
            if (currentReport is null)
                return FallbackDescription;
            return await client.GetUndoTimeAsync(currentReport, cancellation) is { } time ? BackupCommands.FormatTime(time) : FallbackDescription;
        }
        catch (Exception error) when (error is LinkException or MosaikTimeoutException)
        {
            return FallbackDescription; // the restore has succeeded, so the command must not fail
        }
    }

    private static IEnumerable<string> ListRisks(DateTimeOffset time, int groupCount)
    {
        yield return $"All writes to {Phrases.FormatCount(groupCount, "group")} after {BackupCommands.FormatTime(time)} will be discarded, including writes that are acknowledged during the restore.";
        yield return "A restored work queue runs the jobs again that it had not completed at that time.";
        yield return "Each group is unavailable while its members copy the restored data. Do not restart or deploy replicas before the command has finished.";
    }

    /// <summary>The result of planning one group's restore: either the leader's plan, or the reason why there is no plan.</summary>
    private sealed record RestoreStep(MemberReport Member, ClusterReply.RestorePlan? Plan, string? RejectionReason)
    {
        public string ActionText => Plan switch
        {
            null => $"impossible: {RejectionReason}",
            { ExclusionReason: { } reason } => $"none: {reason}",
            { Time: 0 } => "remove all data, because its first backup is later",
            _ => $"restore the state of {BackupLocation.FormatTime(Plan.Time)}",
        };
    }
}
