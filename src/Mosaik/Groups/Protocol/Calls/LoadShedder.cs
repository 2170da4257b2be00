using System.Runtime.InteropServices;

namespace Mosaik.Groups.Protocol.Calls;

/// <summary>
/// Decides when a queue of writes refuses new calls (docs/protocol/groups.md#load-shedding). Writes must keep their order, so under overload each
/// would be executed just after its caller has left. This class then limits the backlog to what the group executes in half of the callers' time.
/// </summary>
/// <remarks>
/// A token does not reveal its deadline, so the only evidence is <i>waste</i>: writes that were executed for callers that had given up. A call that is
/// canceled before it is sent costs nothing, and an outage executes nothing, so neither is evidence.
/// </remarks>
internal sealed class LoadShedder
{
    /// <summary>A round is wasteful if it has wasted this many writes, and one in <see cref="WasteDivisor"/>. A few impatient callers waste less.</summary>
    private const int MinWaste = 16, WasteDivisor = 6;

    /// <summary>The permitted wait grows by one patience in this many, because only a longer wait can show that the impatient callers have left.</summary>
    private const int ProbeDivisor = 96;

    /// <summary>The writes in flight can form a backlog too, as on a slow link. A commit without a backlog takes less than this time.</summary>
    public static readonly TimeSpan MaxCommitTime = TimeSpan.FromMilliseconds(500);

    private readonly OverloadDetector _overload = new();
    private Round _round;
    private TimeSpan _provenAt;
    private double _rate; // this queue's executed writes per second
    private double _firstCommitRate; // the whole group's commits per second when the overload began

    /// <summary>Counts the committed writes, whose rate tells a backlog from slow commits. A call queue includes the writes of the other nodes.</summary>
    public double CommitIndex { get; set; }

    /// <summary>Returns whether a new call must be refused, given the number of writes that are waiting or in flight.</summary>
    public bool MustRefuse(long backlog, TimeSpan now)
    {
        if (!_overload.IsActive(now))
            return false;
        var permittedWait = (_overload.Patience / 2) + ((now - _provenAt) / ProbeDivisor);
        if (backlog <= _rate * permittedWait.TotalSeconds)
            return false;
        if (permittedWait < 1.25 * _overload.Patience)
            _overload.Prolong(now + _overload.Patience);
        return true;
    }

    /// <summary>Records executed writes whose caller cannot cancel. Their start is unknown, which saves the hot path a reading of the clock.</summary>
    public void OnExecuted(int count)
    {
        _round.Executed += count;
        if (_round.Sampled > 0)
            _round.Sampled += count;
    }

    /// <summary>Records the executed writes of a call.</summary>
    /// <param name="count">The number of writes.</param>
    /// <param name="startedAt">When the call was made.</param>
    /// <param name="patience">After how long the caller gave up, if it did so because of a backlog; otherwise null.</param>
    /// <param name="now">The current time.</param>
    public void OnExecuted(int count, TimeSpan startedAt, TimeSpan? patience, TimeSpan now)
    {
        _round.Executed += count;
        if (startedAt < _round.StartedAt)
            return;
        _round.Sampled += count;
        if (patience is { } time)
        {
            _round.Wasted += count;
            _round.TotalPatienceSeconds += count * time.TotalSeconds;
        }

        // A round covers the calls of some time, so that the simultaneous calls of one caller do not decide it.
        if (_round.Sampled < MinWaste || startedAt <= _round.StartedAt + (_round.PreviousPatience / 4))
            return;

        // Only patient calls survive the longest waits, and they are executed first. A round without waste therefore covers a whole latency.
        var isWasteful = _round.Wasted * WasteDivisor >= _round.Sampled;
        if (isWasteful && _round.Wasted >= MinWaste)
            EndRound(TimeSpan.FromSeconds(_round.TotalPatienceSeconds / _round.Wasted), now);
        else if (!isWasteful && startedAt - _round.StartedAt >= now - startedAt)
            EndRound(patience: null, now);
    }

    // One wasteful round proves nothing, because a pause or a burst may have caused it. The next round has only calls that were made afterwards.
    private void EndRound(TimeSpan? patience, TimeSpan now)
    {
        var (isShedding, seconds) = (_overload.IsActive(now), (now - _round.StartedAt).TotalSeconds);
        var (rate, commitRate) = (_round.Executed / seconds, (CommitIndex - _round.CommitIndex) / seconds);
        _rate = isShedding ? (_rate + rate) / 2 : rate;
        if (isShedding && patience is not null && commitRate < _firstCommitRate / 4)
        {
            _overload.End(); // a shorter backlog has only lowered the group's rate, so the commits themselves take too long
            patience = null;
        }
        else if (patience is { } time && (isShedding || _round.PreviousPatience > TimeSpan.Zero))
        {
            _overload.Begin(time, now);
            (_provenAt, _firstCommitRate) = (now, isShedding ? _firstCommitRate : commitRate);
        }

        _round = new() { StartedAt = now, CommitIndex = CommitIndex, PreviousPatience = patience.GetValueOrDefault() };
    }

    /// <summary>The writes that were executed since the last decision. Only those that were also started since then are sampled.</summary>
    [StructLayout(LayoutKind.Auto)]
    private struct Round
    {
        public TimeSpan StartedAt;
        public TimeSpan PreviousPatience; // zero unless the previous round was wasteful
        public long Executed, Sampled, Wasted;
        public double CommitIndex, TotalPatienceSeconds;
    }
}
