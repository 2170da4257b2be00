using Mosaik.Diagnostics;
using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver.Reporting;

/// <summary>Diagnoses why a member cannot serve calls even though its group may have a leader and a quorum.</summary>
internal static class GroupFindings
{
    private static readonly TimeSpan CommitStallThreshold = TimeSpan.FromSeconds(10);

    /// <summary>
    /// Returns the most specific problem as a finding (an item of the node's health report), or null. Stopped and suspended members are
    /// reported elsewhere.
    /// </summary>
    public static Finding? Diagnose(GroupDriver group)
    {
        var (status, name) = (group.Status.Current, group.Statistics.SharedName);
        if (status.State == GroupState.Terminated || status.Suspension is not null)
            return null;
        if (group.Context.ApplyWatchdog is { IsBuiltIn: true, BlockedCommandType: not null })
        {
            return Create(
                "apply-blocked", $"The state machine of '{name}' is stalled.", "Applying a batch of commands has taken more than 5 s.",
                "Give the reporting nodes more CPU or memory, and check their garbage collection pauses.");
        }

        if (group.Context.ApplyWatchdog.BlockedCommandType is { } command)
        {
            return Create(
                "apply-blocked", $"The state machine of '{name}' is blocked.", $"Apply has not returned from a command of type {command.Name} for more than 5 s.",
                "Remove the blocking call or the endless loop from Apply, and restart the reporting nodes.");
        }

        if (group.Statistics.IsFlushStalled)
        {
            return Create(
                "disk-stalled", "A disk does not respond.", "A flush (fsync) has been pending for more than 5 s.",
                "Repair or reattach the volumes of the reporting nodes, which then continue without a restart.") with
            { Impact = "The reporting nodes cannot store writes. Writes wait or fail if a quorum needs these nodes." };
        }

        if (status.State == GroupState.Diverged)
        {
            return Create(
                "diverged", $"'{name}' has diverged.", "Committed entries were rolled back after a partition, and the state machine cannot be rebuilt.",
                "Restart the reporting nodes. To prevent this, set Mosaik:Replicas.");
        }

        if (status.Core.CutLink is var (leader, witness))
        {
            var finding = Create(
                "partition", $"{group.Context.LocalId:N} and {leader:N} cannot reach each other.", $"{witness:N} reaches both, and {leader:N} leads '{name}'.",
                "Allow UDP between the two nodes: check firewalls, network policies and routes. Alternatively, configure a relay.");
            return status.Core.IsOnline
                ? finding with { Level = FindingLevel.Notice, Impact = $"{witness:N} forwards the traffic of '{name}', so the calls on the reporting nodes take longer." }
                : finding with { Level = FindingLevel.Degraded };
        }

        if (status.Core.IsLeader && group.Statistics.CommitStallDuration >= CommitStallThreshold)
        {
            return Create(
                "commit-stalled", $"'{name}' cannot commit writes.", "The leader has pending entries, and has committed none for more than 10 s.",
                "Check the disks, the CPU and the bandwidth of the voters, and restart a voter that hangs.");
        }

        if (group.Statistics.LastingLag is { } lag)
        {
            return Create(
                "member-lagging", $"'{name}' is replicated too slowly.",
                FormattableString.Invariant($"A member is at least {lag.TotalSeconds:0.#} s behind the leader."),
                "Check the bandwidth and the packet loss between the reporting nodes and the leader, and their CPU and disks.") with
            { Level = FindingLevel.Degraded, Impact = "On the reporting nodes, local reads return stale data, and current reads and writes wait or fail." };
        }

        if (group.Context.HasFailedSnapshot)
        {
            return Create(
                "snapshot-failed", $"'{name}' cannot save a snapshot.", "The state machine's latest snapshot has failed with an exception (event 4045).",
                "Fix the exception in the log of the reporting nodes.") with
            { Level = FindingLevel.Degraded, Impact = "New or lagging members cannot catch up from these nodes, and their log on disk keeps growing." };
        }

        if (group.Context.Migrator is { } migrator && migrator.IsPending(status.Core))
        {
            return migrator.Failure?.Split("; ", 2) is [var cause, var fix]
                ? Create("migration-stopped", $"The migration to '{name}' has stopped.", $"'{name}': {cause}.", $"{char.ToUpperInvariant(fix[0])}{fix[1..]}.")
                : Create(
                    "migration-pending", $"The migration to '{name}' is not complete.", $"'{name}': {UnavailabilityText.Describe(status.Core)}.",
                    "Let the rollout continue on all replicas, or roll it back.") with
                { Level = FindingLevel.Degraded };
        }

        // A migration seals the group that it copies from, making it read-only. That is expected if this node runs the migration (HasHolders).
        if (!status.Core.IsSealed || group.SealHolders.HasHolders || !group.Options.AffectsReadiness)
            return DiagnoseUnopenedData(group);
        if (group.Context.NodeContext.MigrationTargets.FindNewerCopy((UniqueId)group.Context.Definition.IdWithoutSafety) is var (outdated, decision))
            return Create("migration-stopped", $"The rollback to '{name}' has stopped.", $"'{name}' {outdated}.", $"{decision}.");
        return Create(
            "migration-sealed", $"'{name}' is sealed by a migration.", $"Another replica has declared a migration from '{name}', which makes it read-only.",
            "Finish the rollout or the rollback on all replicas, and start all voters. Programs that only read need the new definition too.") with
        { Level = FindingLevel.Degraded, Impact = $"Writes to '{name}' wait or fail on the reporting nodes, and reads miss the writes after the migration." };

        Finding Create(string code, string summary, string cause, string fix) =>
            new(code, FindingLevel.Unhealthy, summary, cause, $"Writes to '{name}' wait or fail on the reporting nodes.", fix) { Group = group.GroupId };
    }

    /// <summary>Returns a finding if this node sheds writes, or null. A cause such as a lagging member is reported separately.</summary>
    public static Finding? DiagnoseOverload(GroupDriver group) => !group.Statistics.ShedsLoad ? null : new Finding(
        "writes-shed", FindingLevel.Degraded, $"'{group.Statistics.SharedName}' sheds load.",
        "Writes arrive faster than the group commits them, and have been waiting until their callers canceled them.",
        "The reporting nodes refuse some writes with the reason Overloaded, so that the others finish in time.",
        "Write less or smaller values, or check the bandwidth, the round-trip times and the disks of the voters.")
    { Group = group.GroupId };

    /// <summary>Returns a finding if the latest comparison has found members with different states, or null.</summary>
    public static Finding? DiagnoseStates(GroupDriver group, Func<IEnumerable<PeerId>, string> formatNames)
    {
        if (group.Status.Current.Core is not { Verdict: { Differing.Length: > 0 } verdict, State: not RaftState.Terminated })
            return null;
        var source = verdict.Agreeing.Length > 0 ? formatNames([verdict.Agreeing[0]]) : "NODE";
        var fix = group switch
        {
            { HasSnapshots: false } => "Save the results that you need, because a restarted member replays the whole log.",
            { Options.Tickets.Count: > 0 } => "Restart the members that differ one at a time, each without the group's directory.",
            _ => $"Run 'mosaik cluster repair {group.GroupId:S} {CommandAdvice.FormatOption("--from", source)}', which gives all members the state of that node.",
        };
        if (!group.IsBuiltInMachine)
            fix += " Only then deploy an Apply that depends on no clock, random number, file or hash order, because a restart applies recent commands again.";
        return new Finding(
            "states-differ", FindingLevel.Unhealthy, $"The members of '{group.Statistics.SharedName}' have different states.",
            verdict.DescribeDifference(formatNames), "Results depend on the member that answers. A new member or a backup can copy either state.", fix)
        { Group = group.GroupId };
    }

    private static Finding? DiagnoseUnopenedData(GroupDriver group)
    {
        // A node that joins a group that was written earlier has not renamed it.
        var (context, status) = (group.Context, group.Status.Current.Core);
        var isOld = status.History?.FirstWriteAt < (long)context.Discovery.Driver.Local.ProcessStartMs;
        if (context.UnopenedData.Find().FirstOrDefault(found => !isOld || found is not { Relation: NameRelation.DroppedName, Place: DataPlace.Disk }) is not { } record)
            return null;
        var (name, setting) = (group.Statistics.SharedName, group.Options.Collection is null ? "Signature or options" : "Secret");
        var (cause, fix) = record switch // every node can read a finding, so it must not name a collection that may have a secret
        {
            { Relation: NameRelation.DroppedName, Group: { } stored } =>
                ($"This release has added the name, and no longer registers the stored group {stored:S} (event 4380).", $"{record.Advice}."),
            { Relation: NameRelation.ReplacedName, Group: { } stored } =>
                ($"The release that added the name stopped registering the stored group {stored:S}.", $"{record.Advice}."),
            { Group: { } stored } => (
                $"The data directory also has the group {stored:S} with the same key or name, which nothing has opened. A release has probably changed its {setting}.",
                "If the application opens that group later, for example for another tenant or shard, set AllowEmptyStart and delete nothing. "
                + $"Otherwise restore the earlier {setting}, or declare a Migration. Only if the data is obsolete, stop the node and delete that group's directory."),
            _ when group.Options.Secret is not null => ("Related data exists, whose details are private.", "Follow event 4380 in the log of the reporting nodes."),
            _ => ($"'{name}': {record.Cause}.", $"{record.Advice}."),
        };

        // After a restart, a written group has its own data, and the application may simply open the other group later. That is only a notice.
        var isEmpty = record.Group is null ? record.Relation != NameRelation.ReplacedName && (!isOld || record.Place == DataPlace.Database)
            : context.UnopenedData.HasNewDirectory || (context.Variants is not null && status.IsUnwritten);
        return new Finding(
            "unopened-data", isEmpty ? FindingLevel.Degraded : FindingLevel.Notice, $"'{name}' may have left its earlier data behind.",
            cause, $"'{name}' does not contain that data.", fix)
        { Group = group.GroupId };
    }
}
