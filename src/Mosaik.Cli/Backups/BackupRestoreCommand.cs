using System.CommandLine;
using Mosaik.Cli.Cluster;
using Mosaik.Cli.Commands;
using Mosaik.Groups.Backups.Protocol;
using Mosaik.Monitoring.Driver.Operations;
using Mosaik.Monitoring.Protocol.Analysis;
using Mosaik.Monitoring.Protocol.Operations;
using Mosaik.Networking;

namespace Mosaik.Cli.Backups;

/// <summary><c>mosaik backup restore</c>: asks the leaders of running groups to restore a point in time from their own backup.</summary>
internal static class BackupRestoreCommand
{
    // Groups are restored concurrently, so that the application sees a mix of old and restored groups only briefly.
    private const int ConcurrentRestores = 8;

    private static readonly TimeSpan DefaultCopyTimeout = TimeSpan.FromHours(1);

    private static readonly Argument<string?> Group = new("GROUP")
    {
        Description = "The name of a group or collection, or at least the first 6 digits of its id.",
        Arity = ArgumentArity.ZeroOrOne,
    };

    private static readonly Option<bool> All = new("--all") { Description = "Restores all groups of the network instead of one group." };

    private static readonly Option<string> To = new("--to")
    {
        Description = "The time to return to, with its time zone, such as 2026-12-27T10:00Z.",
        HelpName = "TIME",
        Required = true,
        CustomParser = static result => NodeOptions.Read(result, result.Tokens[0].Value, static text => BackupCommands.FormatTime(BackupLocation.ParseTime(text))),
    };

    public static Command Create()
    {
        var command = ClusterCommands.Create("restore", "Returns one group of a running cluster, or all groups, to a point in time. Later writes are discarded.", RunAsync, Group);
        command.Options.Add(To);
        command.Options.Add(All);
        command.Validators.Add(static result =>
        {
            if (result.GetValue(All) == (result.GetValue(Group) is not null))
                result.AddError("pass either the name of a group or --all");
        });
        return command;
    }

    private static async Task<int> RunAsync(ClusterSession session, CancellationToken cancellation)
    {
        var (parsed, time) = (session.Node.Parsed, BackupLocation.ParseTime(session.Node.Parsed.GetRequiredValue(To)));
        List<Step> steps = [];
        foreach (var members in await session.QueryMembersAsync(parsed.GetValue(Group), cancellation))
            steps.Add(await PlanAsync(session, members, time, cancellation));
        ClusterCommands.Print(parsed, ["group", "id", "action"], steps.ConvertAll(static step => (string[])[step.Member.Title, $"{step.Member.Group:S}", step.Action]));
        var chosen = steps.Where(static step => step.Plan is { Exclusion: null }).Select(static step => step.Member).ToList();
        if (chosen.Count == 0 || steps.Exists(static step => step.Plan is null))
            throw new ToolException($"{(chosen.Count == 0 ? "no" : "not every")} group can be restored, so nothing was changed");
        await ClusterCommands.ConfirmAsync(parsed, ListRisks(time, chosen.Count), cancellation);

        var errors = parsed.InvocationConfiguration.Error;
        var restored = 0;
        foreach (var batch in chosen.Chunk(ConcurrentRestores))
        {
            var results = await Task.WhenAll(batch.Select(leader => ClusterCommands.TryAsync(session.Node, leader, () => session.Client.RestoreAsync(leader, time, cancellation))));
            restored += results.Count(static hasSucceeded => hasSucceeded);
        }

        if (restored < chosen.Count)
            throw new ToolException($"{restored} of {Phrases.Count(chosen.Count, "group")} restored; correct the cause, and run the command again");
        await errors.WriteLineAsync("the backup is loaded; waiting until all members have copied the data");
        var timeout = parsed.GetValue(ClusterCommands.Wait) ?? DefaultCopyTimeout;
        if (!await session.WaitUntilAsync(chosen.ConvertAll(static leader => leader.Group), members => members.All(HasRestoredData), timeout, cancellation))
            throw new ToolException("the backup was loaded, but not every member has copied the data yet; run 'mosaik status'");
        await errors.WriteLineAsync($"restored {Phrases.Count(restored, "group")} to {BackupCommands.FormatTime(time)}");
        foreach (var leader in chosen)
            await errors.WriteLineAsync($"to undo the restore of {leader.Title}, restore that group to {await DescribeUndoTimeAsync(session.Client, leader, cancellation)}");
        return ExitCode.Success;

        bool HasRestoredData(MemberReport member) => member.Has(MemberReportFlags.HasLeader) && !member.Has(MemberReportFlags.IsSuspended)
            && chosen.Exists(old => old.Group == member.Group && member.Supersedes(old.HistoryId));
    }

    private static async Task<Step> PlanAsync(ClusterSession session, MemberReport[] members, DateTimeOffset time, CancellationToken cancellation)
    {
        if (members.Where(static member => member.Has(MemberReportFlags.IsLeader)).MaxBy(static member => member.Log) is not { } leader)
            return new Step(members[0], null, "it has no leader, or its leader runs a version without continuous backup");
        var blocker = leader.Has(MemberReportFlags.NeedsTicket) ? "it admits only nodes with a ticket, so use Mosaik:RestoreFrom"
            : leader.DisconnectedVoters is [var absent, ..] ? $"its voter {session.NameOf(absent.PeerId)} is not connected"
            : session.BlockerOf(leader);
        var (plan, refusal) = blocker is null ? await session.Client.PlanRestoreAsync(leader, time, cancellation) : (null, blocker);

        // With --all, a group that was first written later must become empty. For a named group, such a time is almost always a mistake.
        return plan is { Time: 0, Exclusion: null } && !session.Node.Parsed.GetValue(All)
            ? new Step(leader, null, "the time precedes its first backup; check the time zone, and see 'mosaik backup list'")
            : new Step(leader, plan, refusal);
    }

    private static async Task<string> DescribeUndoTimeAsync(ClusterClient client, MemberReport leader, CancellationToken cancellation)
    {
        const string Unknown = "the end of the replaced period in 'mosaik backup list'";
        try
        {
            var current = (await client.ListGroupsAsync(leader.Node, cancellation)).Find(member => member.Group == leader.Group);
            return current is not null && await client.GetUndoTimeAsync(current, cancellation) is { } time ? BackupCommands.FormatTime(time) : Unknown;
        }
        catch (Exception error) when (error is LinkException or MosaikTimeoutException)
        {
            return Unknown; // the restore has succeeded, so the command must not fail
        }
    }

    private static IEnumerable<string> ListRisks(DateTimeOffset time, int groups)
    {
        yield return $"All writes to {Phrases.Count(groups, "group")} after {BackupCommands.FormatTime(time)} will be discarded, including writes that are acknowledged during the restore.";
        yield return "A restored work queue runs the jobs again that it had not completed at that time.";
        yield return "Each group is unavailable while its members copy the restored data. Do not restart or deploy replicas before the command has finished.";
    }

    /// <summary>The plan for one group, or the reason why the group cannot be restored.</summary>
    private sealed record Step(MemberReport Member, ClusterReply.RestorePlan? Plan, string? Refusal)
    {
        public string Action => Plan switch
        {
            null => $"impossible: {Refusal}",
            { Exclusion: { } reason } => $"none: {reason}",
            { Time: 0 } => "remove all data, because its first backup is later",
            _ => $"restore the state of {BackupLocation.FormatTime(Plan.Time)}",
        };
    }
}
