using Mosaik.Groups.Protocol.Raft;

namespace Mosaik.Groups.Protocol.Calls;

/// <summary>A call with one command that <see cref="RepeatedCalls"/> sees to its end, and what is known of it.</summary>
/// <param name="token">The call, as the core names it.</param>
/// <param name="command">Its command.</param>
/// <param name="calledAt">When it was made.</param>
/// <param name="patience">What it puts up with.</param>
internal class Repetition(object token, ReadOnlyMemory<byte> command, TimeSpan calledAt, Patience patience)
{
    public object Token => token;

    public ReadOnlyMemory<byte> Command => command;

    public Patience Patience => patience;

    /// <summary>Whether nobody waits for it any more.</summary>
    public virtual bool IsAbandoned => false;

    /// <summary>Its place among the calls of this node.</summary>
    public long Number { get; set; }

    public RepetitionPhase Phase { get; set; }

    /// <summary>What its caller is told if it ends now.</summary>
    public CommandFailure Failure { get; set; } = new(OfflineOutcome.NotSubmitted, OfflineReason.NoLeader);

    /// <summary>No attempt is at this index or before; <see cref="ulong.MaxValue"/> before the first one.</summary>
    public ulong After { get; set; } = ulong.MaxValue;

    /// <summary>The term of the last attempt.</summary>
    public Term Term { get; set; }

    /// <summary>The index that the leader has given the last attempt; zero = it has said none.</summary>
    public LogIndex Assigned { get; set; }

    /// <summary>When it waits no longer.</summary>
    public TimeSpan GivesUpAt { get; private set; } = TimeSpan.MaxValue;

    /// <summary>It has to wait. Its time runs once, and not for what it has spent behind calls that moved.</summary>
    /// <param name="stalledSince">Since when no call has been done.</param>
    public void StartWaiting(TimeSpan stalledSince)
    {
        if (GivesUpAt == TimeSpan.MaxValue)
            GivesUpAt = (calledAt > stalledSince ? calledAt : stalledSince) + patience.Time;
    }
}

/// <summary>Where a <see cref="Repetition"/> is.</summary>
internal enum RepetitionPhase : byte
{
    /// <summary>It is in no log, and waits to be submitted.</summary>
    Waiting,

    /// <summary>The core has it.</summary>
    Submitted,

    /// <summary>Its leader is gone, and may have appended it.</summary>
    InDoubt,

    /// <summary>Its end is on the way to its caller.</summary>
    Ended,
}
