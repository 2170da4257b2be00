using Mosaik.Backups.Protocol;
using Mosaik.Monitoring.Protocol.Operations;
using Mosaik.Networking;
using Mosaik.Waiting;
using static Mosaik.Monitoring.Protocol.Operations.ClusterRestorePlan;

namespace Mosaik.Monitoring.Driver.Operations;

/// <summary>
/// Executes a <see cref="ClusterRestorePlan"/> from the operator's node: holds all groups, lets their leaders load the backup, and releases the
/// groups (docs/protocol/cluster.md#the-barrier). This class keeps no state, so another process can resume or undo the restore.
/// </summary>
/// <param name="client">Sends the requests.</param>
/// <param name="survey">Returns the reports of all running nodes, one array per group.</param>
internal sealed class ClusterRestore(ClusterClient client, Func<CancellationToken, Task<List<MemberReport[]>>> survey)
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(250), ContactInterval = TimeSpan.FromSeconds(5), SettleTimeout = TimeSpan.FromSeconds(30);

    /// <summary>Returns a further reason why a member's group must not be changed, such as a missing credential, or null.</summary>
    public Func<MemberReport, string?> FindBlocker { get; init; } = static _ => null;

    /// <inheritdoc cref="ClusterRestorePlan.IgnoresOutbox"/>
    public bool IgnoresOutbox { get; init; }

    /// <summary>Receives a line of text for each phase.</summary>
    public Action<string>? OnProgress { get; init; }

    private TimeProvider Clock => client.Node.Links.TimeProvider;

    /// <summary>Plans a restore to a time, or without a time, the undo of an interrupted restore. Changes nothing.</summary>
    public async Task<ClusterRestorePlan> PlanAsync(List<MemberReport[]> groups, DateTimeOffset? time, bool isAll, CancellationToken cancellationToken)
    {
        var ignoresOutbox = IgnoresOutbox || (!isAll && !HasTableOutbox([.. groups, .. await survey(cancellationToken).ConfigureAwait(false)]));
        var plan = Create(groups, time, isAll) with { IgnoresOutbox = ignoresOutbox };
        List<RestoreStep> steps = [];
        foreach (var step in groups.Select(plan.PlanGroup))
        {
            if (step.Kind is RestoreStepKind.Load or RestoreStepKind.Release && FindBlocker(step.Member) is { } blocker)
                steps.Add(step.Refuse(blocker));
            else if (step.Kind == RestoreStepKind.Load && time is { } target)
            {
                var (answer, refusal) = await client.PlanRestoreAsync(step.Member, target, plan.ChecksOutbox(step), cancellationToken).ConfigureAwait(false);
                steps.Add(plan.ApplyAnswer(step, answer, refusal));
            }
            else
                steps.Add(step);
        }

        plan = plan.WithSteps(steps);
        List<string>? unopened = null;
        var leaders = plan.Loads.Select(static step => step.Member);
        foreach (var leader in isAll && time is not null ? leaders.DistinctBy(static leader => leader.Node) : [])
        {
            var descriptions = await client.ListUnopenedAsync(leader, cancellationToken).ConfigureAwait(false);
            unopened = unopened?.FindAll(descriptions.Contains) ?? descriptions;
        }

        return plan with { UnopenedGroups = unopened ?? [] };
    }

    /// <summary>Runs a plan, and undoes it if a group fails. Returns null on success, and otherwise the failure and what to do.</summary>
    /// <param name="plan">The plan.</param>
    /// <param name="timeout">How long the members may take to copy the restored data.</param>
    /// <param name="cancellationToken">Interrupts the restore. The groups then stay held.</param>
    public async Task<string?> RunAsync(ClusterRestorePlan plan, TimeSpan timeout, CancellationToken cancellationToken)
    {
        if (plan.Refusal is { } refusal)
            return $"{refusal}, so nothing was changed";
        var id = plan.RestoreId;
        var choices = RestoreFindings.DescribeChoices(plan.Time?.ToUnixTimeMilliseconds() ?? plan.Interrupted?.TargetTime ?? 0);
        var failure = await HoldAsync(plan, id, cancellationToken).ConfigureAwait(false) ?? await LoadAsync(plan, id, timeout, cancellationToken).ConfigureAwait(false);
        if (failure is not null)
        {
            var isUndone = id != 0 && plan.Time is not null && await TryUndoAsync(plan, id, timeout, cancellationToken).ConfigureAwait(false);
            return id == 0 ? failure : isUndone ? $"{failure}. The restore was undone" : $"{failure}. The groups reject all calls until you {choices}";
        }

        OnProgress?.Invoke("the backup is loaded; waiting until all members have copied the data");
        var loaded = plan.Time is null ? plan.Loads : plan.Selected;
        if (id != 0 && !(await WaitAsync(loaded, plan.HasLeftOldHistory, timeout, cancellationToken).ConfigureAwait(false)
            && await ReleaseAsync(plan, id, cancellationToken).ConfigureAwait(false)))
            return $"not every group has a quorum with the restored data; see 'mosaik status', and {choices}";

        // An undo only releases the groups that have loaded nothing, and such a group may have lost its quorum meanwhile.
        if (plan.Time is null && !await WaitAsync(plan.Selected, static members => FindLeader(members) is not null, SettleTimeout, cancellationToken).ConfigureAwait(false))
            return "the groups were released, but not every group has a leader; run 'mosaik status', which may advise 'mosaik cluster recover'";
        return await WaitAsync(loaded, members => plan.HasLeftOldHistory(members) && members.All(HasData), timeout, cancellationToken).ConfigureAwait(false)
            ? null
            : "the backup was loaded, but not every member has copied the data yet; run 'mosaik status'";
    }

    private static bool HasData(MemberReport member) => member.HasFlag(MemberReportFlags.HasLeader) && !member.HasFlag(MemberReportFlags.IsSuspended);

    // Whether the group has its full redundancy, which it needs before its leader sets a copy aside.
    private static bool IsSettled(MemberReport[] members) => FindLeader(members) is { } leader
        && members.Where(static member => member.HasFlag(MemberReportFlags.CanVote)).All(HasData) && leader.HasFlag(MemberReportFlags.HasAllVoters);

    private static bool IsHeld(MemberReport member, ulong id) => member.History?.ActiveHold?.RestoreId == id;

    private static async Task<string?> TrySendAsync(MemberReport member, Task<string?> request)
    {
        try
        {
            return await request.ConfigureAwait(false) is { } refusal ? $"{member.DisplayName} was not changed: {refusal}" : null;
        }
        catch (Exception error) when (error is LinkException or MosaikTimeoutException)
        {
            return $"{member.DisplayName} may or may not have been changed: {error.Message.TrimEnd('.')}";
        }
    }

    private async Task<string?> HoldAsync(ClusterRestorePlan plan, ulong id, CancellationToken cancellationToken)
    {
        if (id == 0 || plan.Time is not { } time)
            return null;
        OnProgress?.Invoke("holding the groups, which reject all calls until the restore is complete");
        foreach (var leader in plan.Loads.Select(static step => step.Member))
        {
            if (await TrySendAsync(leader, client.SendRestoreStepAsync(leader, ClusterOperation.Hold, id, time, cancellationToken)).ConfigureAwait(false) is { } failure)
                return failure;
        }

        if (!await WaitAsync(plan.Loads, members => members.All(member => member.History is null || IsHeld(member, id)), SettleTimeout, cancellationToken).ConfigureAwait(false))
            return "not every member has stopped serving";

        // The operator may have read the plan for a long time.
        var unwritten = plan.Steps.Where(static step => step is { Kind: RestoreStepKind.Skip, Member.History.AwaitsFirstWrite: true });
        var written = (await SurveyAsync(unwritten, cancellationToken).ConfigureAwait(false)).SelectMany(static members => members)
            .FirstOrDefault(static member => member.History is { AwaitsFirstWrite: false });
        return written is null ? null : $"{written.DisplayName} has received its first write since the plan was made; run the command again";
    }

    // A group may fit its quota only after another group has shrunk, so the failed groups are tried again as long as others succeed.
    private async Task<string?> LoadAsync(ClusterRestorePlan plan, ulong id, TimeSpan timeout, CancellationToken cancellationToken)
    {
        var (pending, concurrency) = (plan.Loads, plan.Concurrency);
        var (totalCount, loadedCount) = (pending.Count, 0);
        while (true)
        {
            List<(RestoreStep Step, string? Failure)> failures = [];
            foreach (var batch in pending.Chunk(concurrency))
            {
                var groups = await SurveyAsync(batch, cancellationToken).ConfigureAwait(false);
                var loads = Task.WhenAll(batch.Zip(groups, (step, members) => SendAsync(FindLeader(members) is { } leader && leader.HistoryId == step.Member.HistoryId ? leader : step.Member)));

                var results = await AwaitInContactAsync(loads, cancellationToken).ConfigureAwait(false);
                failures.AddRange(batch.Zip(results).Where(static result => result.Second is not null));
                loadedCount += results.Count(static failure => failure is null);
                OnProgress?.Invoke(FormattableString.Invariant($"{loadedCount} of {totalCount} groups are loaded"));
                if (concurrency == 1 && results is [null] && !await WaitAsync(batch, plan.HasLeftOldHistory, timeout, cancellationToken).ConfigureAwait(false))
                    return $"the members of {batch[0].Member.DisplayName} have not copied the data in time";
            }

            if (failures.Count == 0 || failures.Count == pending.Count || id == 0)
                return failures.Count == 0 ? null : string.Join("; ", failures.Select(static failure => failure.Failure));
            pending = failures.ConvertAll(static failure => failure.Step);
            await WaitAsync(plan.Loads, IsSettled, SettleTimeout, cancellationToken).ConfigureAwait(false); // a leader refuses if that was too short
        }

        Task<string?> SendAsync(MemberReport leader) => TrySendAsync(leader, client.SendRestoreStepAsync(
            leader, plan.Time is null ? ClusterOperation.Revert : ClusterOperation.Restore, id, plan.Time.GetValueOrDefault(), cancellationToken));
    }

    // The surveys show the nodes that the restore has not been interrupted.
    private async Task<T> AwaitInContactAsync<T>(Task<T> task, CancellationToken cancellationToken)
    {
        while (true)
        {
            await ((Task)task).WaitAsync(ContactInterval, Clock, CancellationToken.None).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (task.IsCompleted)
                return await task.ConfigureAwait(false);
            await survey(cancellationToken).ConfigureAwait(false);
        }
    }

    // The restored states reach the backup before any write follows them. A failing store must not keep the groups offline, though.
    private async Task CommitAsync(ClusterRestorePlan plan, ulong id, CancellationToken cancellationToken)
    {
        OnProgress?.Invoke("backing up the restored state");
        var leaders = (await SurveyAsync(plan.Selected, cancellationToken).ConfigureAwait(false)).Select(FindLeader).OfType<MemberReport>();
        foreach (var batch in leaders.Where(leader => IsHeld(leader, id)).Chunk(ClusterRequest.MaxConcurrency))
        {
            var commits = batch.Select(leader => TrySendAsync(leader, client.SendRestoreStepAsync(leader, ClusterOperation.Commit, id, default, cancellationToken)));
            if ((await AwaitInContactAsync(Task.WhenAll(commits), cancellationToken).ConfigureAwait(false)).OfType<string>().FirstOrDefault() is { } failure)
            {
                OnProgress?.Invoke($"the uploads continue after the restore, because the backup of {failure}");
                return;
            }
        }
    }

    // Any member accepts a release and passes it on. The requests are repeated until no member reports the hold.
    private async Task<bool> ReleaseAsync(ClusterRestorePlan plan, ulong id, CancellationToken cancellationToken)
    {
        const int MaxRounds = 20;
        if (plan.Time is not null)
            await CommitAsync(plan, id, cancellationToken).ConfigureAwait(false);
        for (var round = 0; round < MaxRounds; round++)
        {
            var groups = await SurveyAsync(plan.Selected, cancellationToken).ConfigureAwait(false);
            var heldMembers = groups.Select(members => MemberReport.GetMembersWithData(members).Find(member => IsHeld(member, id))).OfType<MemberReport>().ToList();
            if (heldMembers.Count == 0 && groups.TrueForAll(static members => members.Length > 0))
                return true;
            foreach (var member in heldMembers)
            {
                if (await TrySendAsync(member, client.SendRestoreStepAsync(member, ClusterOperation.Release, id, default, cancellationToken)).ConfigureAwait(false) is { } failure)
                    OnProgress?.Invoke(failure);
            }

            await PauseAsync(cancellationToken).ConfigureAwait(false);
        }

        return false;
    }

    private async Task<bool> TryUndoAsync(ClusterRestorePlan plan, ulong id, TimeSpan timeout, CancellationToken cancellationToken)
    {
        OnProgress?.Invoke("the restore has failed, and is being undone");
        await WaitAsync(plan.Selected, IsSettled, SettleTimeout, cancellationToken).ConfigureAwait(false); // the plan refuses if that was too short
        var groups = await SurveyAsync(plan.Selected, cancellationToken).ConfigureAwait(false);
        if (groups.Exists(static members => MemberReport.GetMembersWithData(members).Count == 0))
            return false;
        var undo = await PlanAsync(groups.FindAll(members => FindHold(members)?.RestoreId == id), time: null, isAll: true, cancellationToken).ConfigureAwait(false);
        return undo.Steps.Count == 0 || await RunAsync(undo, timeout, cancellationToken).ConfigureAwait(false) is null;
    }

    // Returns the current reports of each step's group. The array is empty if no member answers.
    private async Task<List<MemberReport[]>> SurveyAsync(IEnumerable<RestoreStep> steps, CancellationToken cancellationToken)
    {
        var groups = (await survey(cancellationToken).ConfigureAwait(false)).ToDictionary(static members => members[0].Group);
        return [.. steps.Select(step => groups.GetValueOrDefault(step.Member.Group, []))];
    }

    private async Task<bool> WaitAsync(IReadOnlyList<RestoreStep> steps, Func<MemberReport[], bool> isDone, TimeSpan timeout, CancellationToken cancellationToken)
    {
        var startedAt = Clock.GetTimestamp();
        while (!(await SurveyAsync(steps, cancellationToken).ConfigureAwait(false)).TrueForAll(members => members.Length > 0 && isDone(members)))
        {
            if (Clock.GetElapsedTime(startedAt) > timeout)
                return false;
            await PauseAsync(cancellationToken).ConfigureAwait(false);
        }

        return true;
    }

    private async Task PauseAsync(CancellationToken cancellationToken) =>
        await new Signal(client.Node.Links.Scheduler, Clock).WaitAsync(PollInterval, cancellationToken).ConfigureAwait(false);
}
