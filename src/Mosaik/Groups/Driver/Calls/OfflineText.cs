namespace Mosaik.Groups.Driver.Calls;

/// <summary>Why a call failed and what can be done, in words for the messages of exceptions.</summary>
internal static class OfflineText
{
    /// <summary>The cause, and who is missing if that is why there is no leader.</summary>
    public static string Of(OfflineReason reason, string? missingVoters) =>
        missingVoters is null ? Of(reason) : $"{Of(reason)} ({missingVoters})";

    /// <summary>The cause, as a clause.</summary>
    public static string Of(OfflineReason reason) => reason switch
    {
        OfflineReason.NoLeader => "no leader is known; wait for When.Online()",
        OfflineReason.Candidate => "this node is asking for votes; wait for When.Online()",
        OfflineReason.Unauthorized => "this node's own tickets are not valid",
        OfflineReason.ForwardTimeout => "the leader did not acknowledge it in time",
        OfflineReason.LeadershipLost => "the leader or its term changed before it was committed",
        OfflineReason.Overwritten => "another entry, or a snapshot, has taken its place in the log",
        OfflineReason.QueryTimeout => "the leader did not answer in time",
        OfflineReason.NotYetOnline => "this node has not been online in the group yet, so its state may lack everything; "
            + "wait for When.Online(), or set GroupOptions.AnswersBeforeOnline",
        OfflineReason.ReplyLost => "it was executed, but the machine's reply is not known here",
        OfflineReason.Diverged => "this node has diverged from the group, and its machine cannot be rebuilt; leave the group, and join it "
            + "with a factory or an IResettable machine",
        OfflineReason.TooLarge => "its commands are more than the 64 MiB of a message to the leader; give fewer at a time",
        _ => throw new ArgumentOutOfRangeException(nameof(reason), reason, null),
    };

    /// <summary>What became of the commands, as a sentence.</summary>
    public static string Of(OfflineOutcome outcome, OfflineReason reason) => outcome switch
    {
        OfflineOutcome.NotSubmitted when reason is OfflineReason.Diverged or OfflineReason.TooLarge => "Nothing was submitted.",
        OfflineOutcome.NotSubmitted => "Nothing was submitted: call again.",
        OfflineOutcome.Unknown => "It may still be executed: calling again can execute it twice.",
        OfflineOutcome.Lost => "It never will be: call again.",
        _ => throw new ArgumentOutOfRangeException(nameof(outcome), outcome, null),
    };
}
