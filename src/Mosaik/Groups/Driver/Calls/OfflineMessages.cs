using Mosaik.Groups.Driver.Reporting;

namespace Mosaik.Groups.Driver.Calls;

/// <summary>The parts of exception messages that explain why a call failed and what the caller can do.</summary>
internal static class OfflineMessages
{
    /// <summary>Describes the cause of a failure, followed by an optional detail such as which voters are missing.</summary>
    public static string Describe(OfflineReason reason, string? detail) =>
        detail is null ? Describe(reason)
        : !UnavailabilityText.CountsReachableVoters(detail) ? $"{Describe(reason)} ({detail})"
        : $"{Describe(reason)} ({detail}); if the other replicas are running, they have not opened the group or collection, or have disposed "
            + "of it, so keep its handle open on every replica for the lifetime of the process";

    /// <summary>Describes the cause of a failure, as a clause to embed in a sentence.</summary>
    public static string Describe(OfflineReason reason) => reason switch
    {
        OfflineReason.NoLeader => "no leader is known; wait for When.Online()",
        OfflineReason.Candidate => "an election is in progress; wait for When.Online()",
        OfflineReason.Unauthorized => "this node has no valid ticket for the group",
        OfflineReason.ForwardTimeout => "the leader did not acknowledge the request in time",
        OfflineReason.LeadershipLost => "the leader or the term changed before the command was committed",
        OfflineReason.Overwritten => "the command's log entry was replaced by another entry or by a snapshot",
        OfflineReason.QueryTimeout => "the leader did not respond in time",
        OfflineReason.NotYetOnline => "this node has not been online in the group yet, so its state may be empty or "
            + "stale; wait for When.Online(), or set GroupOptions.AnswersBeforeOnline",
        OfflineReason.ReplyLost => "the command was executed, but the state machine's reply is not available "
            + "on this node",
        OfflineReason.Diverged => "this node has diverged from the group, and its state machine cannot be rebuilt; "
            + "leave the group and rejoin with a factory or an IResettable state machine",
        OfflineReason.TooLarge => "the commands exceed the 64 MiB limit of a message to the leader; submit fewer "
            + "commands per call",
        OfflineReason.UpgradePending => "not all members run a release that can read the command, or its feature level is not active; "
            + "finish any upgrade, and restart or replace any missing voter",
        OfflineReason.MigrationPending => "a migration is filling the group or collection, or has sealed it as its source; finish the deployment or the rollback",
        OfflineReason.DiskUnavailable => "this node cannot write to its disk; free up space, or check the disk",
        OfflineReason.Overloaded => "writes arrive faster than the group commits them, and their callers have been giving up, so this node sheds load; "
            + "retry after a pause, or write less",
        _ => throw new ArgumentOutOfRangeException(nameof(reason), reason, null),
    };

    public static string Describe(OfflineOutcome outcome, OfflineReason reason) => outcome switch
    {
        OfflineOutcome.NotSubmitted when reason is OfflineReason.Diverged or OfflineReason.TooLarge => "Nothing was submitted.",
        OfflineOutcome.NotSubmitted => "Nothing was submitted, so it is safe to retry.",
        OfflineOutcome.Unknown => "The command may still be executed, so a retry can execute it twice.",
        OfflineOutcome.Lost => "The command will never be executed, so it is safe to retry.",
        _ => throw new ArgumentOutOfRangeException(nameof(outcome), outcome, null),
    };
}
