using Mosaik.Primitives;
using Mosaik.Quic;

namespace Mosaik.Groups.Protocol.Raft.Voting;

/// <summary>
/// Extends the election timeout of a member whose votes repeatedly take long to become durable (docs/protocol/groups.md#elections). An
/// election needs two consecutive fsyncs (the candidate's, then a voter's), so such a member would otherwise time out in every term.
/// </summary>
internal sealed class SlowVoteBackoff(TimeSpan electionTimeout, RandomSource random)
{
    private const int MinFactor = 2, FactorRange = 6;
    private static readonly TimeSpan MaxLatency = TimeSpan.FromSeconds(5);

    private TimeSpan? _syncStartedAt;
    private TimeSpan _previousLatency;

    public TimeSpan Extension { get; private set; }

    /// <summary>Times the fsync of each vote. Called after the Raft core has handled input. A commit in the current term ends the backoff.</summary>
    public void Update(bool isSyncingVote, bool hasCommittedInTerm, TimeSpan now)
    {
        if (isSyncingVote)
        {
            _syncStartedAt ??= now;
        }
        else if (hasCommittedInTerm)
        {
            (_syncStartedAt, _previousLatency, Extension) = (null, TimeSpan.Zero, TimeSpan.Zero);
        }
        else if (now - _syncStartedAt is { } latency) // the fsync of a vote has just finished
        {
            // Back off only if the last two fsyncs each took at least a quarter of the election timeout, so a single stall is ignored.
            // The random factor (2 to 8) separates candidates by more than the time that a vote takes.
            var sustainedLatency = TimeMath.Min(latency, _previousLatency);
            Extension = sustainedLatency < electionTimeout / 4 ? TimeSpan.Zero : sustainedLatency * (MinFactor + (FactorRange * random.NextDouble()));
            (_syncStartedAt, _previousLatency) = (null, TimeMath.Min(latency, MaxLatency));
        }
    }
}
