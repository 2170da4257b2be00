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
/// confirm the plans, and lets <see cref="ClusterRestore"/> execute them.
/// </summary>
internal static class BackupRestoreCommand
{
    private static readonly TimeSpan DefaultCopyTimeout = TimeSpan.FromHours(1);

    private static readonly Argument<string?> GroupArgument = new("GROUP")
    {
        Description = "The name of a group or collection, or at least the first 6 digits of its id.",
        Arity = ArgumentArity.ZeroOrOne,
    };

    private static readonly Option<bool> AllOption = new("--all") { Description = "Restores all groups of the network instead of one group." };

    private static readonly Option<bool> UndoOption = new("--undo") { Description = "Returns all groups of an interrupted restore to their state before that restore." };

    private static readonly Option<bool> IgnoreOutboxOption = new("--ignore-outbox")
    {
        Description = "Restores one table or work queue although the discarded period has outbox jobs. Jobs can be lost, or belong to discarded transactions.",
    };

    private static readonly Option<string> TargetTimeOption = new("--to")
    {
        Description = "The time to return to, with its time zone, such as 2026-12-27T10:00Z. Required, except with --undo.",
        HelpName = "TIME",
        CustomParser = static result => NodeOptions.ParseValue(result, result.Tokens[0].Value, static text => BackupCommands.FormatTime(BackupLocation.ParseTime(text))),
    };

    public static Command Create()
    {
        var command = ClusterCommands.Create(
            "restore", "Returns one group of a running cluster, or all groups, to a point in time. Later writes are discarded.", RunAsync, GroupArgument);
        command.Options.Add(TargetTimeOption);
        command.Options.Add(AllOption);
        command.Options.Add(UndoOption);
        command.Options.Add(IgnoreOutboxOption);
        command.Validators.Add(static result =>
        {
            var hasTime = result.GetResult(TargetTimeOption) is not null;
            if (result.GetValue(UndoOption))
            {
                if (hasTime || result.GetValue(GroupArgument) is not null)
                    result.AddError("--undo applies to the whole interrupted restore, so pass neither a group nor --to");
            }
            else if (!hasTime)
                result.AddError("Option '--to' is required.");
            else if (result.GetValue(AllOption) == (result.GetValue(GroupArgument) is not null))
                result.AddError("pass either the name of a group or --all");
        });
        return command;
    }

    private static async Task<int> RunAsync(ClusterSession session, CancellationToken cancellation)
    {
        var parseResult = session.Context.ParseResult;
        var stderr = parseResult.InvocationConfiguration.Error;
        DateTimeOffset? time = parseResult.GetValue(TargetTimeOption) is { } text ? BackupLocation.ParseTime(text) : null;
        var restore = new ClusterRestore(session.Client, token => session.QueryMembersAsync(group: null, token))
        {
            FindBlocker = session.FindBlocker,
            OnProgress = stderr.WriteLine,
            IgnoresOutbox = parseResult.GetValue(IgnoreOutboxOption),
        };
        var groups = await session.QueryMembersAsync(parseResult.GetValue(GroupArgument), cancellation);
        var plan = await restore.PlanAsync(groups, time, parseResult.GetValue(AllOption), cancellation);
        ClusterCommands.PrintTable(parseResult, ["group", "id", "action"],
        [
            .. plan.Steps.Select(static step => (string[])[step.Member.DisplayName, $"{step.Member.Group:S}", step.Text]),
            .. plan.UnopenedGroups.Select(static group => (string[])[group, "-", "none: it is in the backup, but this release has not opened it"]),
        ]);
        if (plan.Refusal is null)
            await ClusterCommands.ConfirmAsync(parseResult, ListRisks(plan), cancellation);
        if (await restore.RunAsync(plan, parseResult.GetValue(ClusterCommands.Wait) ?? DefaultCopyTimeout, cancellation) is { } failure)
            throw new ToolException(failure);
        var count = Phrases.FormatCount(plan.Selected.Count, "group");
        await stderr.WriteLineAsync(time is { } target ? $"restored {count} to {BackupCommands.FormatTime(target)}" : $"undid the restore of {count}", CancellationToken.None);
        foreach (var leader in time is null ? [] : plan.Selected.Select(static step => step.Member))
            await stderr.WriteLineAsync($"to undo the restore of {leader.DisplayName}, restore that group to {await DescribeUndoTimeAsync(session.Client, leader, cancellation)}",
                CancellationToken.None);
        if (time is not null && plan.HasBarrier)
            await stderr.WriteLineAsync("to undo the whole restore, pass --all with the earliest of these times", CancellationToken.None);
        return ExitCode.Success;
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

    private static IEnumerable<string> ListRisks(ClusterRestorePlan plan)
    {
        if (plan.Time is not { } time)
            yield break;
        yield return $"All writes to {Phrases.FormatCount(plan.Selected.Count, "group")} after {BackupCommands.FormatTime(time)} will be discarded, including writes that are acknowledged during the restore.";
        yield return "A restored work queue runs the jobs again that it had not completed at that time.";
        if (!plan.IsAll)
            yield return "A table and the work queues of its outbox agree only if they are restored together, with --all.";
        yield return plan.HasBarrier
            ? "All these groups are unavailable until the last one is restored. If the command is interrupted, run it again, or pass --undo."
            : "Each group is unavailable while its members copy the restored data.";
        yield return "Do not restart or deploy replicas before the command has finished.";
    }
}
