using System.CommandLine;
using Mosaik.Monitoring.Protocol.Analysis;
using Mosaik.Monitoring.Protocol.Operations;
using Mosaik.Primitives;

namespace Mosaik.Cli.Cluster;

/// <summary>
/// <c>mosaik cluster recover</c>: for each group that has lost its quorum, selects one surviving member and makes it the only voter.
/// The command prints a plan, has the operator confirm it, and applies it. A blocker is the reason why a group is skipped.
/// </summary>
internal static class ClusterRecoverCommand
{
    private static readonly Option<bool> IgnoreBackupOption = new("--ignore-backup")
    {
        Description = "Keeps the survivor's copy even if the continuous backup is newer or cannot be read.",
    };

    private static readonly Option<bool> IgnoreOutboxOption = new("--ignore-outbox")
    {
        Description = "Recovers a work queue that cannot be compared with its tables. Jobs can be lost, or belong to lost transactions.",
    };

    public static Command Create()
    {
        var command = ClusterCommands.Create(
            "recover", "Makes a running survivor the only voter of each group that has permanently lost its quorum. Acknowledged writes may be lost.", RunAsync);
        command.Options.Add(IgnoreBackupOption);
        command.Options.Add(IgnoreOutboxOption);
        return command;
    }

    private static async Task<int> RunAsync(ClusterSession session, CancellationToken cancellation)
    {
        var context = session.Context;
        List<GroupRecovery> recoveries = [];
        foreach (var batch in (await PlanAsync(session, cancellation)).Chunk(ClusterRequest.MaxConcurrency))
            recoveries.AddRange(await Task.WhenAll(batch.Select(recovery => CompareWithBackupAsync(session, recovery, cancellation))));
        var rows = recoveries.ConvertAll(recovery => FormatRow(session, recovery));
        ClusterCommands.PrintTable(context.ParseResult, ["group", "id", "survivor", "disk", "last", "committed", "backup", "action"], rows);
        var recoverableGroups = recoveries.FindAll(static recovery => recovery.Blocker is null);
        var lostQuorumCount = recoveries.Count(static recovery => recovery.Plan.Verdict != RecoveryVerdict.HasQuorum);
        if (recoverableGroups.Count == 0 && lostQuorumCount == 0)
            throw new ToolException("every group has a reachable quorum, so nothing was changed");
        if (recoverableGroups.Count == 0)
            throw new ToolException("no group can be recovered, so nothing was changed");

        // The backup's refusal concerns the whole cluster: an idle group must not be taken from voters that are still running.
        if (recoveries.Exists(static recovery => recovery.BackupRefusal is not null))
            throw new ToolException("the backup may have writes that the survivors lack, so nothing was changed; correct the cause, or pass --ignore-backup to lose those writes");
        if (!context.ParseResult.GetValue(IgnoreOutboxOption) && recoveries.Exists(static recovery => recovery.Backup is { DiscardsOutboxJobs: true }))
        {
            throw new ToolException("a work queue cannot be compared with its tables, so nothing was changed; if several voters have survived, "
                + "stop all except the one with the longest logs; otherwise use Mosaik:RestoreFrom, or pass --ignore-outbox to accept lost or extra jobs");
        }

        await ClusterCommands.ConfirmAsync(context.ParseResult, ListRisks(session, recoverableGroups), cancellation);

        // Plan again, because missing voters may have come back while the confirmation prompt was open.
        var currentPlans = await PlanAsync(session, cancellation);
        var recoveredGroups = new List<GroupId>();
        foreach (var (survivor, usesBackup) in recoverableGroups.OrderBy(static recovery => RecoveryPlan.GetOrder(recovery.Member))
            .Select(static recovery => (recovery.Member, recovery.UsesBackup)))
        {
            var isUnchanged = currentPlans.Exists(recovery => recovery.Blocker is null && IsSameMemberAndLog(recovery.Member, survivor));

            // The callback returns the reason for a failure, which TrySendRequestAsync prints.
            var isRecovered = await ClusterCommands.TrySendRequestAsync(context, survivor, async () =>
                !isUnchanged ? "its members have changed in the meantime"
                : usesBackup ? await session.Client.RecoverFromBackupAsync(survivor, cancellation)
                : await session.Client.RecoverAsync(survivor, cancellation));
            if (isRecovered)
                recoveredGroups.Add(survivor.Group);
        }

        if (!await session.WaitUntilAsync(recoveredGroups, HasLeader, cancellation))
            throw new ToolException("the recovery has started, but not every group has a leader yet; run 'mosaik status'");
        if (recoveredGroups.Count < lostQuorumCount)
            throw new ToolException($"{recoveredGroups.Count} of the {lostQuorumCount} groups without a quorum were recovered");
        await context.ParseResult.InvocationConfiguration.Error.WriteLineAsync(
            $"recovered {Phrases.FormatCount(lostQuorumCount, "group")}; start the missing replicas, which copy the data and become voters", CancellationToken.None);
        return ExitCode.Success;
    }

    private static bool IsSameMemberAndLog(MemberReport left, MemberReport right) =>
        left.Group == right.Group && left.Node == right.Node && left.LastLogPosition == right.LastLogPosition;

    private static bool HasLeader(MemberReport[] members) =>
        MemberReport.GetMembersWithData(members).Exists(static member => member.HasFlag(MemberReportFlags.HasLeader));

    // A group is skipped if its plan allows no recovery, a credential is missing, or a running member does not respond.
    private static async Task<List<GroupRecovery>> PlanAsync(ClusterSession session, CancellationToken cancellation) =>
    [
        .. from members in await session.QueryMembersAsync(session.Context.ParseResult.GetValue(ClusterCommands.Group), cancellation)
           let plan = RecoveryPlan.FromReports(members, session.RunningNodes)
           select new GroupRecovery(plan.Survivor ?? members[0], plan, DescribeBlocker(plan.Verdict) ?? session.FindBlocker(members[0])),
    ];

    private static async Task<GroupRecovery> CompareWithBackupAsync(ClusterSession session, GroupRecovery recovery, CancellationToken cancellation)
    {
        if (recovery.Blocker is not null || session.Context.ParseResult.GetValue(IgnoreBackupOption))
            return recovery;
        var (backup, refusal) = await session.Client.PlanRecoveryAsync(recovery.Member, cancellation);
        return recovery with { Backup = backup, BackupRefusal = refusal };
    }

    private static string? DescribeBlocker(RecoveryVerdict verdict) => verdict switch
    {
        RecoveryVerdict.HasQuorum => "a quorum is reachable",
        RecoveryVerdict.Disconnected => "a quorum of its voters is running, so restore the connection between them",
        RecoveryVerdict.VoterLogNotLoaded =>
            "a missing voter is running without reporting its data, so correct the cause that 'mosaik status' shows, or stop it",
        RecoveryVerdict.Conflict => "it has several histories, so connect its members and run 'mosaik cluster resolve'",
        RecoveryVerdict.NoSurvivor => "no running voter has a usable copy, so start one that has, or restore a backup",
        _ => null,
    };

    private static string[] FormatRow(ClusterSession session, GroupRecovery recovery)
    {
        string[] groupCells = [recovery.Member.DisplayName, $"{recovery.Member.Group:S}"];
        var note = recovery.Backup?.Note is { } text ? $"; {text}" : "";
        var action = (recovery.Blocker ?? recovery.BackupRefusal) is { } blocker ? $"none: {blocker}"
            : !recovery.UsesBackup ? $"recover{note}"
            : recovery.Backup?.LastIndex > recovery.Member.LastLogPosition.Index ? $"recover from the backup, which is newer{note}"
            : $"recover with the backup{note}";
        var backup = recovery.Backup is { LastIndex: { IsZero: false } index } ? $"{index}" : "-";
        if (recovery.Plan.Survivor is not { } survivor)
            return [.. groupCells, "-", "-", "-", "-", backup, action];
        var disk = survivor.HasFlag(MemberReportFlags.IsStored) ? "yes" : "no";
        return [.. groupCells, session.GetNodeName(survivor.Node), disk, $"{survivor.LastLogPosition.Index}", $"{survivor.CommitIndex}", backup, action];
    }

    private static IEnumerable<string> ListRisks(ClusterSession session, List<GroupRecovery> recoveries)
    {
        var missingVoters = recoveries.SelectMany(static recovery => recovery.Member.DisconnectedVoters)
            .Select(voter => session.GetNodeName(voter.PeerId)).ToList();
        var voterList = missingVoters.Count > 0 ? $" ({Phrases.FormatList(missingVoters)})" : "";
        yield return $"Acknowledged writes that reached only the missing voters{voterList} will be lost. Their jobs may run again.";
        if (recoveries.Exists(static recovery => recovery.Backup is null))
            yield return "Not every survivor was compared with the continuous backup. If there is a backup, check with 'mosaik backup list' that it is not newer.";
        if (recoveries.Exists(static recovery => recovery.Member.HasFlag(MemberReportFlags.UsesOutbox) && recovery.Backup is null or { LastIndex.IsZero: true }))
            yield return "Without the backup, a work queue is not reconciled with its outboxes. It may lack jobs, or have jobs of lost transactions.";
        yield return "If the missing voters are still running behind a network partition, stop them first: their writes are discarded when it heals.";
        if (recoveries.Exists(static recovery => recovery.Member.CommitIndex < recovery.Member.LastLogPosition.Index))
            yield return "The entries after COMMITTED will be applied, even if their callers received an error.";
        yield return "Until more replicas have joined, writes are acknowledged by the survivor alone. Do not restart a survivor without a disk before then.";
        foreach (var memberAhead in recoveries.Select(static recovery => recovery.Plan.MemberAhead).OfType<MemberReport>())
        {
            yield return $"{session.GetNodeName(memberAhead.Node)} has {memberAhead.DisplayName} up to entry {memberAhead.LastLogPosition.Index}, "
                + "but is a learner or is suspended. Its copy will be discarded, so save it first with 'export --from'.";
        }
    }

    /// <summary>The recovery plan for one group. <c>Member</c> is the member to promote, or an arbitrary member if none qualifies.</summary>
    private sealed record GroupRecovery(MemberReport Member, RecoveryPlan Plan, string? Blocker)
    {
        /// <summary>The survivor's comparison with the backup, or null if there was none.</summary>
        public ClusterReply.RestorePlan? Backup { get; init; }

        public string? BackupRefusal { get; init; }

        public bool UsesBackup => Backup is { Time: > 0 };
    }
}
