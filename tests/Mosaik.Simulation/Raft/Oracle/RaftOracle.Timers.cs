using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Primitives;
using Mosaik.Simulation.Raft.Cluster;

namespace Mosaik.Simulation.Raft.Oracle;

// Checks the election, heartbeat and catch-up timers.
internal sealed partial class RaftOracle
{
    // The timeout factor of a node that is both Reluctant and outside the voter set.
    private const int MaxFactor = 9;
    private const int NonVoterFactor = 3;
    private const int MaxBackoffSteps = 4;

    // A node that loses a plain (Rust-compatible) leader during catch-up waits longer, so that others campaign first.
    private const int MaxPlainBackoff = 32;
    private const int MinPlainBackoff = 4;
    private static readonly TimeSpan FetchRetryInterval = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan MinEarlyElectionJitter = TimeSpan.FromMilliseconds(100);

    private void CheckTimers(NodeView view, in ClusterInput input, int inputs)
    {
        var node = view.Node;
        var core = node.Core;
        var settings = node.Settings;
        if (core.State != RaftState.Running)
            return;
        if (core.IsCatchingUp)
            Require(core.NextDeadline <= node.Now + FetchRetryInterval, "TIMER", view, "catches up and does not wake to ask again");
        if (core.Role == RaftRole.Leader)
        {
            var due = view.BroadcastAt + settings.HeartbeatInterval;
            if (view.Bonds.Count == 0)
                return;
            Require(core.NextDeadline <= due, "TIMER", view, "does not wake for its heartbeat");
            if (input.Kind == InputKind.Timer && view.Role == RaftRole.Leader)
                Require(node.Now < due, "HEARTBEAT", view, "lets its heartbeat pass");
            if (isMajority && QuorumDeadline(view) is var deadline)
                Require(core.NextDeadline <= deadline, "TIMER", view, "does not wake for its check-quorum");
            return;
        }

        Require(core.NextDeadline <= core.ElectionDeadline, "TIMER", view, "does not wake for its candidacy");
        var max = settings.ElectionTimeout + settings.ElectionTimeoutJitter;
        var first = node.StartedAt + ((settings.BootstrapDelay + max) * MaxFactor);
        var steppedDownAsNonVoter = view.Role == RaftRole.Leader && core.Term == view.Term && core.Committed.Term == core.Term
            && IsOutsideVoterSet(view) && view.ConfigEntries[^1].Index <= core.Committed.Index.Value;
        view.NonVoterStepDowns += steppedDownAsNonVoter ? 1 : 0;
        Require(core.ElectionDeadline <= Later(node.Now + (max * MaxFactor * BackoffFactor(view)), first), "TIMER", view,
            $"has its candidacy at {core.ElectionDeadline}, now is {node.Now}");
        var longer = settings.ElectionTimeout * node.Machine.Preference.Factor * NonVoterFactor * 2;
        Require(!steppedDownAsNonVoter || inputs > 1 || core.ElectionDeadline >= node.Now + longer, "TIMER", view,
            "has left the lead to the members, and does not wait longer than before for one of them");
        if (inputs == 1 && input.Kind == InputKind.Message)
            CheckRearmed(view, input, first);
        else if (inputs == 1 && input.Kind == InputKind.Bytes)
            CheckPartialMessage(view, input.From!.Peer);
        else if (inputs == 1 && input.Kind == InputKind.BondDown && view.IsCatchingUp && view.Leader == input.From!.Peer
            && !view.IsExtended(input.From))
            Require(core.ElectionDeadline >= node.Now + (settings.ElectionTimeout * MinPlainBackoff), "PLAIN", view,
                $"has not caught up with {input.From.Name} and campaigns against it");
    }

    // During catch-up, a partially received response from the leader resets the election timer.
    private static void CheckPartialMessage(NodeView view, PeerId from)
    {
        var core = view.Node.Core;
        var resetsTimer = view.IsCatchingUp && core.Leader == from && HasRecentLeaderContact(view);
        Require(resetsTimer ? core.ElectionDeadline >= view.Node.Now + view.Node.Settings.ElectionTimeout
            : core.ElectionDeadline == view.ElectionDeadline, "TIMER", view, "takes bytes of others for a sign of life, or none for its leader's");
    }

    private void CheckRearmed(NodeView view, in ClusterInput input, TimeSpan first)
    {
        var node = view.Node;
        var core = node.Core;
        var settings = node.Settings;
        var factor = node.Machine.Preference.Factor;
        var kind = (RaftMessageKind)input.Message![0];
        var isSame = view.Term == core.Term && view.Role == core.Role && view.Leader == core.Leader;
        var isLeaders = core.Role == RaftRole.Follower && core.Leader == input.From!.Peer && !view.IsRival(input.From, core.Term);
        var isAnswered = kind == RaftMessageKind.RequestVote && _expected is { IsRecorded: true } recorded && recorded.Term == core.Term
            && core.Role == RaftRole.Follower;
        var isServed = kind == RaftMessageKind.StateSync && view.IsCatchingUp && HasRecentLeaderContact(view);
        var isReset = isAnswered || core.Role == RaftRole.Candidate && core.Term > view.Term
            || isLeaders && (view.HeardFrom.Contains((input.From!.Peer, core.Term)) || isServed);
        var isBehind = kind == RaftMessageKind.RequestVote && _expected is { IsBehind: true } behind
            && (core.Role == RaftRole.Follower || (behind.IsSilent && core.Role == RaftRole.Candidate)) && MayCampaign(view);
        if (isReset)
        {
            // A node outside the voter set waits longer. Entries that change the set are appended after the timer is reset.
            var isOutside = view.RetainedLength == view.Log.Count && !view.IsTruncated && IsOutsideVoterSet(view);
            var min = settings.ElectionTimeout * factor * (isOutside ? NonVoterFactor : 1);
            Require(core.ElectionDeadline >= node.Now + min, "TIMER", view,
                $"has its candidacy at {core.ElectionDeadline}, now is {node.Now}: its timer was not set anew");
            var max = (settings.ElectionTimeout + settings.ElectionTimeoutJitter) * factor * NonVoterFactor * BackoffFactor(view);
            Require(core.ElectionDeadline <= Later(node.Now + max, first), "TIMER", view, "waits too long");
            CheckRandomized(view, first);
        }
        else if (isSame)
        {
            Require(core.ElectionDeadline <= view.ElectionDeadline, "TIMER", view, $"is put off by {kind}");
            var isHastened = core.ElectionDeadline < view.ElectionDeadline && !isBehind && kind != RaftMessageKind.AppendEntries;
            Require(!isHastened, "TIMER", view, $"campaigns sooner because of {kind}");
        }

        // The candidate's log is behind, so this node should start its own election soon.
        if (isBehind)
        {
            var jitter = settings.ElectionTimeoutJitter > MinEarlyElectionJitter ? settings.ElectionTimeoutJitter : MinEarlyElectionJitter;
            var earliest = view.HasCampaigned ? default : first;
            Require(core.ElectionDeadline > node.Now || core.ElectionDeadline == view.ElectionDeadline, "TIMER", view,
                "campaigns at once, as everybody else who is ahead");
            Require(core.ElectionDeadline <= Later(node.Now + (jitter * factor * NonVoterFactor), earliest), "TIMER", view,
                $"denies {input.From!.Name} for its log and does not campaign soon");
        }
    }

    private static bool IsOutsideVoterSet(NodeView view) =>
        view.VoterSetAt(ulong.MaxValue) is { } config && !config.VoterSet.Contains(view.Node.Member);

    // The extra timeout factor of a non-voter that has stepped down before, or of a member of a group with plain members.
    private int BackoffFactor(NodeView view) => HasPlain ? MaxPlainBackoff : 1 << Math.Min(view.NonVoterStepDowns, MaxBackoffSteps);

    // Election timeouts must be randomized, or elections would collide repeatedly.
    private static void CheckRandomized(NodeView view, TimeSpan first)
    {
        const int Suspicious = 8;
        var drawn = view.Node.Core.ElectionDeadline - view.Node.Now;
        if (view.Node.Settings.ElectionTimeoutJitter == TimeSpan.Zero || view.Node.Now < first)
            return;
        view.Timer = (drawn, drawn == view.Timer.Drawn ? view.Timer.Times + 1 : 1);
        Require(view.Timer.Times < Suspicious, "TIMER", view, $"draws {drawn} for the {Suspicious}th time in a row");
    }

    // A peer that still serves the catch-up may have stepped down. Only a recent AppendEntries proves that it leads.
    private static bool HasRecentLeaderContact(NodeView view) => view.LeaderHeardAt != TimeSpan.MinValue
        && view.Node.Now < view.LeaderHeardAt + view.Node.Settings.ReplayFetchTimeout;

    private bool MayCampaign(NodeView view) => view.Node.Core.State == RaftState.Running && view.IsAuthorized
        && !view.Node.Machine.Preference.IsObserver && (!isMajority || view.Node.Settings.IsVoter);

    private static TimeSpan Later(TimeSpan one, TimeSpan other) => one > other ? one : other;
}
