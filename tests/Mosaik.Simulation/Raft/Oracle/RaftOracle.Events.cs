using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Simulation.Raft.Cluster;

namespace Mosaik.Simulation.Raft.Oracle;

// Checks the events that the core reports for logging.
internal sealed partial class RaftOracle
{
    private static readonly TimeSpan WarningInterval = TimeSpan.FromSeconds(30);

    private void CheckEvents(NodeView view, in ClusterInput input, int inputs)
    {
        var node = view.Node;
        var core = node.Core;
        RaftEvent[] told = [.. node.Events.Skip(view.Events)];
        if (core.Leader is { } leader && core.Leader != view.Leader)
            Require(told.Contains(new RaftEvent.LeaderElected(leader, core.Term)), "EVENT", view, "has a leader and does not report it");
        if (view.Leader is not null && core.Leader is null)
            Require(told.OfType<RaftEvent.LeaderLost>().Any(), "EVENT", view, "has lost its leader and does not report it");
        if (core.Role == RaftRole.Candidate && core.Term > view.Term)
            Require(told.Contains(new RaftEvent.ElectionStarted(core.Term)), "EVENT", view, "campaigns and does not report it");
        if (core.IsCatchingUp && !view.IsCatchingUp)
            Require(told.OfType<RaftEvent.CatchUpStarted>().Any(), "EVENT", view, "catches up and does not report it");
        var isServed = inputs == 1 && input.Kind == InputKind.Message && (RaftMessageKind)input.Message![0] == RaftMessageKind.StateSync;
        if (isServed && view.IsCatchingUp && core.Online)
            Require(told.OfType<RaftEvent.CatchUpCompleted>().Any(), "EVENT", view, "has caught up and does not report it");
        Require(core.Role == RaftRole.Leader || view.Role == RaftRole.Leader || !told.OfType<RaftEvent.VoterRemoved>().Any(e => e.Reason is not null),
            "EVENT", view, "does not lead and knows why a voter is removed");
        foreach ((var index, var entry) in view.Rosters)
        {
            if (index <= view.Committed.Index.Value || index > core.Committed.Index.Value)
                continue;
            if (entry.Change == ConfigChangeKind.Bootstrap)
            {
                Require(entry.VoterSet.Members.All(m => told.Contains(new RaftEvent.VoterAdded(m, new LogIndex(index), entry.VoterSet.Count))),
                    "EVENT", view, "does not report who founds the group");
                continue;
            }

            var isTold = entry.Change == ConfigChangeKind.Add
                ? told.Contains(new RaftEvent.VoterAdded(entry.Subject, new LogIndex(index), entry.VoterSet.Count))
                : told.OfType<RaftEvent.VoterRemoved>().Any(e => e.Member == entry.Subject && e.Index.Value == index);
            Require(isTold, "EVENT", view, $"does not report that {entry.Subject} was {entry.Change}ed at {index}");
            if (entry.Change == ConfigChangeKind.Remove && core.Role == RaftRole.Leader && view.Removals.TryGetValue((index, core.Term), out var reason))
                Require(told.OfType<RaftEvent.VoterRemoved>().Any(e => e.Index.Value == index && e.Reason == reason), "EVENT", view,
                    $"does not report that {entry.Subject} was removed as {reason}");
        }

        if (isMajority)
            CheckWarnings(view, input, told);
        else if (inputs == 1)
            CheckRefusals(view, input, told);
    }

    // A node must report a leader that it rejects, and a rival leader of its term.
    private void CheckRefusals(NodeView view, in ClusterInput input, RaftEvent[] told)
    {
        if (input.Kind != InputKind.Message || (RaftMessageKind)input.Message![0] != RaftMessageKind.AppendEntries
            || !AppendEntries.TryRead(input.Message, view.IsExtended(input.From!), out var entries) || entries.Term < view.Term)
            return;
        var isRefused = !view.Follows(input.From!, entries.Term) && MustRefuse(view, entries);
        Require(told.OfType<RaftEvent.RefusedLeader>().Any() == isRefused, "EVENT", view, $"refuses {input.From!.Name} and does not report it");
        var isRival = !isRefused && view.Term == entries.Term && view.HasOther(input.From);
        Require(told.OfType<RaftEvent.RivalLeader>().Any() == isRival, "EVENT", view, $"sees that {input.From.Name} is a rival and does not report it");
    }

    // A lost quorum and too many voters must be reported every 30 s while the condition lasts.
    private void CheckWarnings(NodeView view, in ClusterInput input, RaftEvent[] told)
    {
        var node = view.Node;
        var isDue = input.Kind == InputKind.Timer && view.Role != RaftRole.Leader && node.Now >= view.ElectionDeadline;
        RaftEvent? few = null;
        if (isDue && view.RosterAt(ulong.MaxValue) is { } inForce)
        {
            var present = inForce.VoterSet.Members.Count(view.IsPresent);
            if (present < QuorumOf(inForce.VoterSet) && node.Now >= view.ToldFewAt + WarningInterval)
                few = new RaftEvent.NoQuorum(present, QuorumOf(inForce.VoterSet));
        }

        Require(told.OfType<RaftEvent.NoQuorum>().SequenceEqual(few is RaftEvent.NoQuorum no ? [no] : []), "EVENT", view,
            $"has {few?.ToString() ?? "a quorum"} and does not report just that");
        if (few is not null)
            view.ToldFewAt = node.Now;

        var voters = VotersAround(view) - (node.Settings.IsVoter ? 0 : 1);
        var most = node.Settings.Voters;
        var isFounding = isDue && MayCampaign(view) && view.Log.Count == 0;
        if (isFounding && !view.HasCampaigned && node.Age < LatestFirst(node))
        {
            if (told.OfType<RaftEvent.TooManyVoters>().Any())
                view.ToldManyAt = node.Now;
            return;
        }

        var isLeading = view.IsTick && node.Core.Role == RaftRole.Leader && node.Core.Term == view.Term;
        var limit = isLeading ? most + (most / 2) : most;
        var isMany = (isFounding || isLeading) && voters > limit && node.Now >= view.ToldManyAt + WarningInterval;
        Require(told.OfType<RaftEvent.TooManyVoters>().SequenceEqual(isMany ? [new(voters, limit)] : []), "EVENT", view,
            $"has {voters} voters around it, {limit} may be, and does not report just that");
        if (isMany)
            view.ToldManyAt = node.Now;
    }

    private static TimeSpan LatestFirst(ClusterNode node) => (node.Settings.BootstrapDelay + node.Settings.ElectionTimeout
        + node.Settings.ElectionTimeoutJitter) * (node.Machine.Preference.Factor * OutsiderFactor);
}
