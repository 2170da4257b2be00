using Mosaik.Groups.Driver.Bonds;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Readiness;

namespace Mosaik.Groups.Driver.Reporting;

/// <summary>Runs a <see cref="LagMeter"/> while the member follows a leader, and publishes its result. Only the group's loop calls it.</summary>
internal sealed class LagMonitor(GroupContext context)
{
    private (BondConnection Bond, LagMeter Meter)? _leader;
    private long _recordedSeconds = -1;

    public void Advance(RaftCore core, BondManager bonds, RaftEffects effects, bool isWaitingForDisk)
    {
        // An offline member is reported as such, and starts a new measurement when it has caught up.
        if (!core.IsOnline || core.FollowedLeader is not { } leader || !bonds.TryGet(leader.PeerId, out var bond) || !bond.SupportsExtensions)
        {
            _leader = null;
            Publish(TimeSpan.Zero, laggingSince: null);
            return;
        }

        var meter = _leader is { } known && known.Bond == bond ? known.Meter : new LagMeter(context.Options.Consensus.QueryTimeout);
        _leader = (bond, meter);
        var (now, committed, logEnd) = (context.Now, core.Committed.Index, core.LogPosition.Index);
        if (effects.QueryCompletions.Exists(static query => query.Outcome == QueryOutcome.Offline))
            meter.OnQueryFailed();
        if (meter.IsProbing && bond.IsLagProbeAnswered)
            meter.OnResponse(now, committed, logEnd);
        if (meter.Advance(now, committed, logEnd, isStalled: isWaitingForDisk && bond.HasMessages, core.KnownCommit == core.Committed ? null : core.BacklogSince))
            bond.SendLagProbe();
        Publish(meter.Lag, meter.LaggingSince);
    }

    private void Publish(TimeSpan lag, TimeSpan? laggingSince)
    {
        context.Statistics.SetLag(lag, laggingSince);
        var seconds = lag.Ticks / TimeSpan.TicksPerSecond;
        if (seconds != _recordedSeconds)
            context.Metrics.RecordLag(_recordedSeconds = seconds);
    }
}
