using Mosaik.Groups.Protocol.Histories;
using Mosaik.Groups.Protocol.Raft.Durability;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Lifecycle;

/// <summary>
/// Decides how a member takes over a group in the machine directory (docs/protocol/machine-directory.md). The process that holds the
/// group's file lock is the only voter, and the other processes are learners.
/// </summary>
/// <remarks>
/// A holder commits only what it has flushed, and a learner applies only what is committed. The directory therefore has every
/// acknowledged write, and a learner's state is normally a prefix of it. The directory always wins against that state.
/// </remarks>
internal sealed class TakeoverCore
{
    private static readonly TimeSpan MinProbeInterval = TimeSpan.FromMilliseconds(50), ProbeIntervalPerGroup = TimeSpan.FromMilliseconds(1);

    /// <summary>When the lock must be probed next; <see cref="TimeSpan.MaxValue"/> while there is no reason to.</summary>
    public TimeSpan NextDeadline { get; private set; } = TimeSpan.MaxValue;

    /// <summary>Returns how the state machine, which has applied the entries up to <paramref name="applied"/>, continues from the journal.</summary>
    /// <param name="applied">The learner's last applied entry.</param>
    /// <param name="appliedHistory">The history of that entry.</param>
    /// <param name="log">The journal's entries after its snapshot, or null if the journal could not be opened.</param>
    /// <param name="storedHistory">The journal's history.</param>
    public static TakeoverStart ChooseStart(LogCursor applied, GroupHistory? appliedHistory, ILogStore? log, GroupHistory? storedHistory)
    {
        if (applied.Index.IsZero)
            return TakeoverStart.Load;
        if (log is null || storedHistory is null || storedHistory.Id != appliedHistory?.Id)
            return TakeoverStart.Discard;
        if (applied.Index < log.Available.Start)
            return TakeoverStart.Load;
        return log.TermAt(applied.Index) == applied.Term ? TakeoverStart.Continue : TakeoverStart.Discard;
    }

    /// <summary>Returns the journal's history. The first holder may have been killed after it announced the id, but before it stored the id.</summary>
    public static GroupHistory? GetHistory(IOpenedJournal journal, DateTimeOffset time) => journal.History
        ?? (journal.Log.TryGet(LogIndex.One, out var first) ? GroupHistory.CreateBootstrapped(UniqueId.Hash(first.Bytes.Span), time) : null);

    /// <summary>Returns whether to probe the lock now. An idle group with a leader never probes, and a node probes at most 1,000 times a second.</summary>
    /// <param name="isInDoubt">Whether the lock may have changed hands. See <see cref="IsInDoubt"/>.</param>
    /// <param name="groupCount">The number of groups on this node.</param>
    /// <param name="now">The current time.</param>
    public bool ShouldProbe(bool isInDoubt, int groupCount, TimeSpan now)
    {
        var isDue = isInDoubt && now >= NextDeadline;
        if (!isInDoubt)
            NextDeadline = TimeSpan.MaxValue;
        else if (isDue || NextDeadline == TimeSpan.MaxValue)
            NextDeadline = now + TimeMath.Max(MinProbeInterval, groupCount * ProbeIntervalPerGroup);
        return isDue;
    }

    /// <summary>
    /// A learner suspects that the holder is gone when it has no leader or no answer, because the lock shows a kill sooner than the
    /// connection does. A holder that meets another voter suspects that its directory was deleted.
    /// </summary>
    public static bool IsInDoubt(bool isHolder, bool isOnline, bool hasPendingCalls, bool seesOtherVoter) =>
        isHolder ? seesOtherVoter : !isOnline || hasPendingCalls;
}

/// <summary>How a member that has taken the lock treats the state that it had as a learner.</summary>
internal enum TakeoverStart
{
    /// <summary>The state is empty or older than the journal's snapshot, which replaces it.</summary>
    Load,

    /// <summary>The state is a prefix of the journal, so only the later entries are applied.</summary>
    Continue,

    /// <summary>The state is ahead of the journal or unrelated to it, because the directory was deleted or replaced. It is reset.</summary>
    Discard,
}
