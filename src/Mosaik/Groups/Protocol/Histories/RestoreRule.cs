namespace Mosaik.Groups.Protocol.Histories;

/// <summary>
/// The rule of a state machine that issues increasing numbers, such as revisions. A restore or recovery discards entries, so the state machine
/// skips the numbers that those entries may have used (docs/protocol/histories.md#skipped-numbers). The state machine must support snapshots.
/// </summary>
/// <param name="SkipNumbers">
/// Raises the counters. Only the first voter of the restored or recovered group calls this; other members receive the result in a snapshot.
/// The result must be deterministic, because a voter that crashes before it has saved the snapshot repeats the call.
/// </param>
/// <param name="GetRevision">Returns the current revision; null if the state machine uses the log index as its revision.</param>
internal sealed record RestoreRule(Action<NumberSkip> SkipNumbers, Func<ulong>? GetRevision = null);
