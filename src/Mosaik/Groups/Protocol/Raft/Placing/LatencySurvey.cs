using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Raft.Placing;

/// <summary>
/// Sends and answers the probes from which the leader learns how fast each voter would be as the leader
/// (docs/protocol/groups.md#measuring-latency). The transport's own estimate cannot replace them: on an idle connection it includes delayed
/// acknowledgements, and it misses a peer that is short of CPU time.
/// </summary>
internal sealed class LatencySurvey(RaftSettings settings, StepContext step, BondTable bonds, ConfigLog configs, IRaftMachine machine)
{
    public const byte FromLeaderFlag = 1, SuccessorFlag = 2, LeaderlessFlag = 4, RelayFlag = 8;

    private static readonly TimeSpan StepDownMemory = TimeSpan.FromMinutes(10), HoldTime = TimeSpan.FromSeconds(61), BondCountMemory = TimeSpan.FromSeconds(5);

    private TimeSpan? _steppedDownAt, _transferredWhileSlowAt, _cutLinkAt, _heldAt, _lackedBondsAt;

    public FlushTimer Flushes { get; } = new();

    /// <summary>Whether this member's disk has no room for writes, while a quorum of other voters has.</summary>
    public bool IsDiskFull { get; set; }

    /// <summary>When a slow leader last announced this member as its successor, although this member had been a slow leader shortly before.</summary>
    public TimeSpan? ChosenAgainAt { get; private set; }

    /// <summary>Whether this member must not transfer leadership yet, so that a flapping link moves the leader at most once per minute.</summary>
    public bool IsHeld => step.Now - _heldAt < HoldTime;

    public void OnCutLink() => _cutLinkAt = step.Now;

    /// <summary>Holds this leader and its successor, before a transfer for a cut link.</summary>
    public void HoldWith(BondView successor)
    {
        _heldAt = step.Now;
        SendFlag(successor, SuccessorFlag);
    }

    /// <summary>Records that the application, an operator, a wrong clock or a full disk has asked this member to give up leadership.</summary>
    public void OnSteppingDown() => _steppedDownAt = step.Now;

    public void OnTransferringWhileSlow() => _transferredWhileSlowAt = step.Now;

    public LatencyReport CreateReport()
    {
        var flushLatency = Flushes.GetLatency(step.Now);
        var quorumLatency = configs.Current is { Count: > 0 } voterSet
            ? Placement.GetQuorumLatency(voterSet.Members.Select(voter =>
                voter == settings.Member ? flushLatency : bonds.Find(voter)?.Latency.GetAckLatency(step.Now) ?? LatencyReport.MaxLatency))
            : LatencyReport.MaxLatency;

        // The followers can commit without the leader's disk, but the leader stops reading its input while that disk is backlogged.
        return new LatencyReport(
            machine.Preference.IsObserver || IsDiskFull ? LatencyReport.NeverLeads : machine.Preference.Factor - 1,
            HasSteppedDown: step.Now - _steppedDownAt < StepDownMemory || step.Now - _lackedBondsAt < BondCountMemory,
            flushLatency, TimeMath.Max(flushLatency, quorumLatency));
    }

    /// <summary>As the leader, probes all voters and standbys.</summary>
    /// <param name="successor">The target of a pending transfer.</param>
    /// <param name="bondCount">The number of bonds that the next leader needs, or null if no pending step moves the leader.</param>
    public void ProbeMembers(GroupMember? successor, int? bondCount)
    {
        byte[] tail = bondCount is { } count ? [(byte)count, (byte)(count >> 8)] : [];
        foreach (var bond in bonds.Where(static bond => bond.IsStayingVoterOrStandby))
            Probe(bond, [(byte)(FromLeaderFlag | (bond.Member == successor ? SuccessorFlag : 0)), .. tail]);
    }

    /// <summary>Sends a probe that measures nothing.</summary>
    public void SendFlag(BondView bond, byte flag)
    {
        if (settings.IsMajorityMode)
            step.Send(bond, RaftFrames.Encode(RaftMessageKind.LatencyProbe, [flag]));
    }

    /// <summary>Answers a probe. A voter then measures its own round trips for the leader's next probe. Returns false if it is malformed.</summary>
    public bool TryReceiveProbe(BondView sender, ReadOnlySpan<byte> message)
    {
        if (!settings.IsMajorityMode || message is not [_, var flags, ..])
            return false;

        // A leader that intends to move says how many members it reaches. A voter that reaches fewer would cut a member off, and declines.
        if (message is [_, _, var low, var high, ..] && low + (high << 8) > bonds.Count && configs.Current?.Contains(settings.Member) == true)
            _lackedBondsAt = step.Now;
        if ((flags & SuccessorFlag) != 0 && ((flags & FromLeaderFlag) == 0 || step.Now - _cutLinkAt < StepDownMemory))
            _heldAt = step.Now;
        step.Send(sender, CreateReport().Encode());
        if ((flags & FromLeaderFlag) == 0 || configs.Current is not { } voterSet || !voterSet.Contains(settings.Member))
            return true;
        if ((flags & SuccessorFlag) != 0 && step.Now - _transferredWhileSlowAt < StepDownMemory)
            ChosenAgainAt = step.Now;
        foreach (var bond in bonds.Where(bond => voterSet.Contains(bond.Member)))
            Probe(bond, [0]);
        return true;
    }

    private void Probe(BondView bond, ReadOnlySpan<byte> body)
    {
        if (bond.Latency.TryStartProbe(step.Now))
            step.Send(bond, RaftFrames.Encode(RaftMessageKind.LatencyProbe, body));
    }
}
