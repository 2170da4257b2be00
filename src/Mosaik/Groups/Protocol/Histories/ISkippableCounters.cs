namespace Mosaik.Groups.Protocol.Histories;

/// <summary>
/// A state machine that issues increasing numbers, such as revisions. A restore or recovery discards entries, so the state machine skips
/// the numbers that those entries may have used (docs/protocol/histories.md#skipped-numbers). The state machine must support snapshots.
/// </summary>
internal interface ISkippableCounters
{
    /// <summary>The current revision, or null if the state machine uses the log index as its revision.</summary>
    ulong? Revision => null;

    /// <summary>
    /// Raises the counters. Only the first voter of the restored or recovered group calls this; other members receive the result in a snapshot.
    /// The result must be deterministic, because a voter that crashes before it has saved the snapshot repeats the call.
    /// </summary>
    void SkipNumbers(NumberSkip skip);
}
